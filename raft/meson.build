# The core is a library of its own: pure, and built a second time by the tests with injected faults.
raft_core_sources = files(
  'core/config.cc',
  'core/describe.cc',
  'core/membership.cc',
  'core/progress.cc',
  'core/quorum.cc',
  'core/raft.cc',
  'core/raft_log.cc',
  'core/raw_node.cc',
  'core/types.cc',
  'core/unstable_log.cc',
)
raft_core_lib = static_library('andyx_raft_core', raft_core_sources,
  include_directories: root_inc,
  override_options: quickly_built,
  dependencies: [protocol_dep])
raft_core_dep = declare_dependency(
  link_with: raft_core_lib,
  include_directories: root_inc,
  dependencies: [protocol_dep])

subdir('store')
subdir('host')
