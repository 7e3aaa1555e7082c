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
subdir('api')
subdir('encoding')
subdir('native')
subdir('kafka')
subdir('http')
subdir('app')

server_dep = app_dep
andyx_server = executable('andyx-server', files('main.cc'), dependencies: server_dep, install: true)
