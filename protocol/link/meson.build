# What all that speaks our frames has in common, on either side.
link_lib = static_library('andyx_link',
  files('frame_connection.cc', 'proof.cc', 'reply.cc', 'request_link.cc'),
  include_directories: root_inc,
  override_options: linked_as_a_whole,
  dependencies: [auth_dep, tls_dep])
link_dep = declare_dependency(link_with: link_lib, dependencies: [auth_dep, tls_dep])
