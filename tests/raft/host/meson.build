raft_host_test_support = static_library('raft_host_test_support',
  files('group.cc', 'memory_raft_store.cc', 'raw_peer.cc'),
  override_options: test_options,
  dependencies: [raft_host_dep, doctest])

raft_host_tests = executable('raft_host_tests',
  files('bad_peer_test.cc', 'fault_test.cc', 'host_test.cc', 'parts_test.cc',
        'wire_test.cc'),
  override_options: test_options,
  link_with: raft_host_test_support,
  dependencies: [raft_host_dep, doctest])
test('raft-host', raft_host_tests, timeout: 300, suite: ['unit', 'tsan'])

# On RocksDB, which is not instrumented for TSan.
raft_host_durable_tests = executable('raft_host_durable_tests',
  files('durable_main.cc', 'durable_test.cc', 'stopped_process_test.cc', 'voter_process.cc'),
  override_options: test_options,
  link_with: raft_host_test_support,
  dependencies: [raft_host_dep, doctest])
test('raft-host-durable', raft_host_durable_tests, timeout: 300, suite: 'raft')
