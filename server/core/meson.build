# The pure cores: no I/O, clock, thread or randomness. The tests build them a second time with injected
# faults.
subdir('batch')
subdir('partition')
subdir('replication')
subdir('compaction')
subdir('keys')
subdir('metadata')
subdir('cluster')
subdir('subscription')
subdir('transaction')
subdir('group')
subdir('backup')

data_core_sources = [batch_core_sources, partition_core_sources, replication_core_sources,
  compaction_core_sources, keys_core_sources, subscription_core_sources]
control_core_sources = [metadata_core_sources, cluster_core_sources, group_core_sources,
  transaction_core_sources, backup_core_sources]
core_headers_dep = declare_dependency(
  sources: server_schema_headers,
  include_directories: server_inc,
  dependencies: [protocol_dep, filter_dep, net_dep, files_dep, fmt, snappy, zlib])

data_core_dep = declare_dependency(
  link_with: static_library('andyx_data_core', data_core_sources,
    cpp_args: without_exceptions,
    override_options: one_unity_file,
    kwargs: precompiled_header,
    dependencies: core_headers_dep),
  dependencies: core_headers_dep)
core_dep = declare_dependency(
  link_with: static_library('andyx_control_core', control_core_sources,
    cpp_args: without_exceptions,
    override_options: quickly_built + large_library,
    kwargs: precompiled_header,
    dependencies: data_core_dep),
  dependencies: data_core_dep)
