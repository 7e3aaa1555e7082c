# The simulator of a cluster: on the pure cores of server and client, and once more on the cores with
# injected faults.
replication_sim_sources = files(
  'batch.cc',
  'faults.cc',
  'checker.cc',
  'consumer.cc',
  'controller.cc',
  'coordinator.cc',
  'copy.cc',
  'copy_cursors.cc',
  'image_checker.cc',
  'nemesis.cc',
  'node.cc',
  'options.cc',
  'producer.cc',
  'replica_log.cc',
  'subscription.cc',
  'subscription_checker.cc',
  'world.cc',
)
replication_sim_lib = static_library('andyx_replication_sim', replication_sim_sources,
  override_options: sim_options,
  dependencies: [core_dep, clients_core_dep, sim_kit_dep])
replication_sim_dep = declare_dependency(
  link_with: replication_sim_lib,
  dependencies: [core_dep, clients_core_dep, sim_kit_dep])

if with_injected_faults
  faulty_headers_dep = declare_dependency(compile_args: '-DANDYX_INJECTED_FAULTS', dependencies: core_headers_dep)
  faulty_core_libs = []
  foreach name, sources : {'data': [data_core_sources, clients_core_sources], 'control': control_core_sources}
    faulty_core_libs += static_library('andyx_faulty_' + name, sources,
      override_options: sim_options + one_unity_file,
      dependencies: faulty_headers_dep)
  endforeach
  faulty_core_dep = declare_dependency(link_with: faulty_core_libs, dependencies: faulty_headers_dep)
  replication_faulty_dep = declare_dependency(
    link_with: static_library('andyx_replication_faulty', replication_sim_sources,
      override_options: sim_options,
      dependencies: [faulty_core_dep, sim_kit_dep]),
    dependencies: [faulty_core_dep, sim_kit_dep])
endif

replication_sim_main = files('main.cc')

replication_sim_tests = executable('replication_sim_tests', files('seeds_test.cc'),
  cpp_args: '-DANDYX_SIM_SEEDS=@0@'.format(sanitized ? 60 : 500),
  override_options: test_options,
  dependencies: [replication_sim_dep, doctest])
test('replication-sim', replication_sim_tests, timeout: 300, suite: ['unit', 'sim'])
if with_injected_faults
  replication_faulty_tests = executable('replication_faulty_tests',
    files('injected_faults_test.cc'),
    override_options: test_options,
    dependencies: [replication_faulty_dep, doctest])
  test('replication-faulty', replication_faulty_tests, timeout: 600, suite: 'faulty')
endif
