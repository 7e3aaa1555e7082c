# One folder, one floor: a file includes files of its own floor and of those below, and the build
# refuses anything else (tools/support/floors.py has the order).
#
# Metadata commands and cursor records: FlatBuffers of the server's own logs, not of the wire.
server_schema_headers = []
foreach schema : ['core/metadata/metadata_entry', 'core/subscription/cursor_record']
  name = schema.split('/')[-1]
  server_schema_headers += custom_target('schema_' + name,
    input: schema + '.fbs',
    output: name + '_generated.h',
    command: [flatc, '--cpp', '--scoped-enums', '--cpp-std', 'c++17',
              '-o', meson.current_build_dir(), '@INPUT@'])
endforeach
server_inc = [root_inc, include_directories('.')]

subdir('core')
subdir('base')
subdir('metadata')
subdir('stores')
subdir('cluster')
subdir('runtime')
subdir('broker')
subdir('backup')
subdir('api')
subdir('encoding')
subdir('native')
subdir('kafka')
subdir('http')
subdir('app')

# Neighboring layers share a library and its one unity file. Each additional file would cost the compiler
# about ten seconds for the server's headers and for the templates that they instantiate.
base_dep = declare_dependency(
  link_with: static_library('andyx_base', base_sources,
    override_options: quickly_built + one_unity_file,
    dependencies: [core_dep, storage_dep, net_dep, auth_dep, http_client_dep, cjose, cli11, json, spdlog, toml]),
  dependencies: [core_dep, storage_dep, net_dep, auth_dep, http_client_dep])
subdir('objects')
subdir('registry')
control_dep = declare_dependency(
  link_with: static_library('andyx_control', metadata_sources, cluster_sources, stores_sources,
    cpp_args: stores_args,
    override_options: quickly_built + one_unity_file,
    kwargs: precompiled_header,
    dependencies: [base_dep, raft_host_dep, curl, hiredis, odbc]),
  dependencies: [base_dep, raft_host_dep])
# The broker and the operations never ask for a dynamic type, and would otherwise describe that of every
# callback and shared object. No shared library contains them, so they need no local aliases either.
broker_dep = declare_dependency(
  link_with: static_library('andyx_broker', runtime_sources, broker_sources,
    cpp_args: without_exceptions + without_rtti,
    pic: false,
    override_options: large_library,
    kwargs: precompiled_header,
    dependencies: [control_dep, registry_dep]),
  dependencies: [control_dep, registry_dep])
# These libraries call each other, so they are always linked together. The operations have their own, so
# that a change to one of them is rebuilt quickly. `backup` and `admin` are on no path of messages.
requests_libs = []
foreach name, library : {
  'api': {'sources': api_sources, 'options': one_unity_file, 'args': without_rtti},
  'frontends': {'sources': native_sources + kafka_sources, 'options': large_library},
  'backup': {'sources': backup_sources, 'options': quickly_built + one_unity_file},
  'admin': {
    'sources': encoding_sources + kafka_admin_sources,
    'options': quickly_built + one_unity_file,
  },
}
  requests_libs += static_library('andyx_' + name, library['sources'],
    cpp_args: without_exceptions + library.get('args', []),
    pic: false,
    override_options: library['options'],
    kwargs: precompiled_header,
    dependencies: [broker_dep, objects_dep, kafka_wire_dep, re2])
endforeach
requests_dep = declare_dependency(link_with: requests_libs,
  dependencies: [broker_dep, objects_dep, kafka_wire_dep])
server_lib = static_library('andyx_server', http_sources, app_sources,
  link_with: console_lib,
  override_options: quickly_built + large_library,
  kwargs: precompiled_header,
  dependencies: [requests_dep, shown_dep, boost])
server_dep = declare_dependency(link_with: server_lib, dependencies: [requests_dep, shown_dep])

# The in-memory metadata log is for tests only.
metadata_memory_dep = declare_dependency(
  link_with: static_library('andyx_metadata_memory', files('metadata/memory_metadata_log.cc'),
    override_options: ['optimization=0'],
    dependencies: control_dep),
  dependencies: control_dep)

andyx_server = executable('andyx-server', files('main.cc'), dependencies: server_dep, install: true)
