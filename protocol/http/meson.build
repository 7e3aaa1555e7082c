# Requests to other programs' HTTP servers. The client library does not depend on it.
http_client_dep = declare_dependency(
  link_with: static_library('andyx_http_client', files('http_client.cc', 'url.cc'),
    override_options: quickly_built + one_unity_file,
    dependencies: [net_dep, curl]),
  dependencies: net_dep)
