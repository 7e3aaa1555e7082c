# The controller's decisions about nodes and copies: pure. Their shell belongs to the server library.
cluster_core_sources = files(
  'balance.cc',
  'cluster_core.cc',
  'convergence.cc',
  'divergence.cc',
  'scores.cc',
)
cluster_core_lib = static_library('andyx_cluster_core', cluster_core_sources,
  files(
    'cluster_status.cc',
    'departures.cc',
    'formation.cc',
    'introduction.cc',
    'safe_to_stop.cc',
    'voters.cc',
    'whereabouts.cc',
  ),
  server_schema_headers,
  include_directories: server_inc,
  override_options: quickly_built,
  dependencies: [metadata_core_dep])
cluster_core_dep = declare_dependency(
  link_with: cluster_core_lib,
  include_directories: server_inc,
  dependencies: [metadata_core_dep])
