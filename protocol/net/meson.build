# The only family of files that knows libuv.
net_lib = static_library('andyx_net',
  files('address.cc', 'deferred_wakes.cc', 'environment.cc', 'resolver.cc', 'system_environment.cc',
        'uv_address.cc', 'uv_connect.cc', 'uv_connection.cc',
        'uv_listener.cc', 'uv_local.cc', 'uv_look_up.cc', 'uv_loop.cc', 'uv_process.cc', 'uv_send_queue.cc'),
  include_directories: root_inc,
  override_options: always_optimized + linked_as_a_whole,
  dependencies: [protocol_dep, libuv, threads])
net_dep = declare_dependency(link_with: net_lib, dependencies: [protocol_dep, libuv, threads])
