raft_host_test_support = static_library('raft_host_test_support',
  files('group.cc', 'memory_raft_store.cc', 'raw_peer.cc'),
  override_options: test_options,
  dependencies: [raft_host_dep, doctest])

raft_host_test_sources = files(
  'bad_peer_test.cc',
  'durable_test.cc',
  'election_guard_test.cc',
  'fault_test.cc',
  'host_test.cc',
  'parts_test.cc',
  'pulse_source_test.cc',
  'stopped_process_test.cc',
  'voter_process.cc',
  'wire_test.cc',
)
