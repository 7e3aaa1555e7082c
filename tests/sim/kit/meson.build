# What the simulators share: chance, virtual time, network, seeds, injected faults by name.
sim_commit = vcs_tag(
  command: ['git', 'rev-parse', '--short=12', 'HEAD'],
  input: 'commit.h.in',
  output: 'commit.h',
  fallback: 'unknown')
sim_kit_lib = static_library('andyx_sim_kit',
  files('faults.cc', 'network.cc', 'schedule.cc', 'seeds.cc', 'sensitivity.cc'), sim_commit,
  override_options: sim_options,
  include_directories: root_inc,
  dependencies: [cli11, threads])
sim_kit_dep = declare_dependency(link_with: sim_kit_lib, include_directories: root_inc,
  dependencies: [test_doubles, threads])
