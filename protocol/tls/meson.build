# The only files that know OpenSSL.
tls_lib = static_library('andyx_tls',
  files('certificate_names.cc', 'certificates.cc', 'chain.cc', 'client_certificate.cc',
        'tls.cc', 'tls_connection.cc'),
  include_directories: root_inc,
  override_options: linked_as_a_whole,
  dependencies: [net_dep, openssl])
tls_dep = declare_dependency(link_with: tls_lib, dependencies: [net_dep, openssl])
