log_lib = static_library('andyx_log', files('audit_log.cc', 'log.cc', 'log_output.cc'),
  include_directories: server_inc, override_options: quickly_built, dependencies: [protocol_dep, spdlog, json])
log_dep = declare_dependency(link_with: log_lib, include_directories: server_inc)

# By itself, because of the headers of toml++.
config_file_lib = static_library('andyx_config_file', files('config_file.cc'),
  include_directories: server_inc, override_options: quickly_built, dependencies: [protocol_dep, toml])
config_file_dep = declare_dependency(link_with: config_file_lib, include_directories: server_inc)

jwt_lib = static_library('andyx_jwt',
  files('fetch.cc', 'jwt_claims.cc', 'jwt_discovery.cc', 'jwt_key_set.cc', 'jwt_keys.cc'),
  include_directories: server_inc, override_options: quickly_built,
  dependencies: [protocol_dep, metadata_core_dep, log_dep, net_dep, auth_dep, cjose, curl, json])

base_lib = static_library('andyx_server_base',
  files(
    'config.cc',
    'config_options.cc',
    'disk_trial.cc',
    'kafka_config.cc',
    'memory_limit.cc',
    'metadata_arguments.cc',
    'process_info.cc',
    'storage_trouble.cc',
  ),
  include_directories: server_inc,
  override_options: quickly_built,
  dependencies: [log_dep, config_file_dep, metadata_core_dep, storage_dep, net_dep, auth_dep, cli11, fmt])
base_dep = declare_dependency(
  link_with: [base_lib, jwt_lib],
  include_directories: server_inc,
  dependencies: [log_dep, config_file_dep, metadata_core_dep, storage_dep, net_dep, auth_dep])
