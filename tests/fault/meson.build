# Faults in a cluster of real processes; docs/internals/testing.md says how to run them.
rdkafka = dependency('rdkafka++', required: false, include_type: 'system')
fault_libraries = [clients_dep, protocol_dep, net_dep, integration_support_dep, dependency('fmt'), rdkafka, threads]
fault_parts = static_library('fault_parts',
  rdkafka.found() ? files('workload/kafka_clients.cc') : [],
  files(
    'cluster/ask.cc',
    'cluster/cluster.cc',
    'cluster/cluster_view.cc',
    'cluster/cut_proxy.cc',
    'cluster/proxy_connection.cc',
    'cluster/secured.cc',
    'cluster/socket_owner.cc',
    'history/checker.cc',
    'history/delivery_rules.cc',
    'history/gaps.cc',
    'history/group_rules.cc',
    'history/history.cc',
    'history/log_rules.cc',
    'history/observer_rules.cc',
    'nemesis/disk_faults.cc',
    'nemesis/fault_kind.cc',
    'nemesis/faults.cc',
    'nemesis/membership_faults.cc',
    'nemesis/nemesis.cc',
    'nemesis/sick_node_faults.cc',
  'nemesis/store_faults.cc',
    'settings.cc',
    'trial.cc',
    'workload/consumer_worker.cc',
    'workload/producer_worker.cc',
    'workload/program_load.cc',
    'workload/reader_worker.cc',
    'workload/workload.cc',
  ),
  include_directories: root_inc,
  override_options: test_options,
  cpp_args: rdkafka.found() ? ['-DANDYX_HAS_RDKAFKA'] : [],
  dependencies: fault_libraries)
fault_parts_dep = declare_dependency(link_with: fault_parts, dependencies: fault_libraries)

fault_programs = {
  'ANDYX_SERVER_BIN': andyx_server.full_path(),
  'ANDYX_CLI_BIN': andyx_cli.full_path(),
  'ANDYX_DISK_SHIM': disk_shim.full_path(),
}

fault_parts_tests = executable('fault_parts_tests',
  files(
    '../disk/disk_shim_test.cc',
    'cluster/cut_proxy_test.cc',
    'history/checker_test.cc',
    'history/gaps_test.cc',
    'settings_test.cc',
  ),
  override_options: test_options,
  dependencies: [fault_parts_dep, integration_dep])
test('fault-parts', fault_parts_tests, args: '--source-file-exclude=*/disk_shim_test.cc', suite: 'integration',
  timeout: 120)
# No unit suite: those also run under sanitizers, whose libraries cannot be preloaded after the program.
test('disk_shim', fault_parts_tests, args: '--source-file=*/disk_shim_test.cc',
  suite: 'integration', env: fault_programs, depends: disk_shim, timeout: 120)

# build/tests/fault-test is where people look for it: tests/meson.build makes the executable.
fault_test_sources = files('fault_test.cc')
fault_test_dep = [fault_parts_dep, integration_dep]
