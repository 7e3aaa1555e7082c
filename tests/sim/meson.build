# The simulator of Raft: built on the core, and once more on the core with injected faults.
subdir('kit')
raft_sim_sources = files(
  'admin.cc',
  'faults.cc',
  'checker.cc',
  'checker_log.cc',
  'clients.cc',
  'disk.cc',
  'machine.cc',
  'nemesis.cc',
  'node.cc',
  'node_ready.cc',
  'options.cc',
  'report.cc',
  'trace.cc',
  'world.cc',
  'world_run.cc',
)
raft_sim_lib = static_library('andyx_raft_sim', raft_sim_sources,
  override_options: sim_options,
  dependencies: [raft_core_dep, sim_kit_dep])
raft_sim_dep = declare_dependency(link_with: raft_sim_lib, dependencies: [raft_core_dep, sim_kit_dep])

if with_injected_faults
  raft_faulty_args = ['-DANDYX_RAFT_INJECTED_FAULTS']
  raft_faulty_libs = []
  foreach name, sources : {'core': raft_core_sources, 'sim': raft_sim_sources}
    raft_faulty_libs += static_library('andyx_raft_faulty_' + name, sources,
      cpp_args: raft_faulty_args,
      override_options: sim_options,
      dependencies: [protocol_dep, sim_kit_dep])
  endforeach
  raft_faulty_dep = declare_dependency(
    link_with: raft_faulty_libs,
    compile_args: raft_faulty_args,
    include_directories: root_inc,
    dependencies: [protocol_dep, sim_kit_dep])
endif

raft_sim_main = files('main.cc')
raft_sensitivity_main = files('sensitivity.cc')

raft_sim_test_sources = files(
  'checker_test.cc',
  'disk_test.cc',
  'world_test.cc',
)
