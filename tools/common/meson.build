# What the programs have in common.
tools_common_lib = static_library('andyx_tools_common',
  files(
    'credentials.cc',
    'exit_status.cc',
    'output.cc',
    'slowed.cc',
    'stop_signal.cc',
  ),
  include_directories: root_inc,
  dependencies: shown_dep)
tools_common_dep = declare_dependency(
  link_with: tools_common_lib,
  include_directories: root_inc,
  dependencies: shown_dep)
