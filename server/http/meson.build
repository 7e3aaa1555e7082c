# The way in by HTTP. Boost.Beast is included by one file.
openapi_schemas = configure_file(
  input: 'openapi_schemas.cc.in',
  output: 'openapi_schemas.cc',
  configuration: {'SCHEMAS': import('fs').read('openapi.json')})
# The console: modules as they are, and Vue's runtime from the system.
vue = get_option('vue_runtime')
if not import('fs').is_file(vue)
  error('no @0@: install libjs-vue, or say where vue.runtime.min.js of Vue 2 is with -Dvue_runtime='.format(vue))
endif
console_files = custom_target('console_files',
  input: files(
    'console/index.html',
    'console/style.css',
    'console/icon.svg',
    'console/app.js',
    'console/ask.js',
    'console/text.js',
    'console/parts.js',
    'console/overview.js',
    'console/topics.js',
    'console/topic.js',
    'console/messages.js',
    'console/subscriptions.js',
    'console/cluster.js',
    'console/levels.js',
    vue,
  ),
  output: 'console_files.cc',
  command: [find_program('../../tools/support/embed.py'), '@OUTPUT@', '@INPUT@'])
console_lib = static_library('andyx_console', console_files, include_directories: server_inc)
http_lib = static_library('andyx_http',
  files(
    'admin_call.cc',
    'console.cc',
    'credentials.cc',
    'dead_letters.cc',
    'fetch.cc',
    'gateway.cc',
    'health.cc',
    'history.cc',
    'http_door.cc',
    'input.cc',
    'json_stream.cc',
    'levels.cc',
    'live_messages.cc',
    'lured.cc',
    'message.cc',
    'message_list.cc',
    'metric_text.cc',
    'metrics.cc',
    'openapi.cc',
    'operations.cc',
    'overviews.cc',
    'positions.cc',
    'publish.cc',
    'request_parser.cc',
    'routes.cc',
    'search.cc',
    'subscribed.cc',
    'subscriptions.cc',
    'taken_messages.cc',
    'topic_tail.cc',
    'topics.cc',
  ),
  openapi_schemas,
  server_schema_headers,
  include_directories: server_inc,
  override_options: quickly_built,
  link_with: console_lib,
  dependencies: [encoding_dep, shown_dep, json, boost, curl])
http_dep = declare_dependency(
  link_with: http_lib,
  sources: server_schema_headers,
  include_directories: server_inc,
  dependencies: [encoding_dep, shown_dep])
