objects_dep = declare_dependency(
  link_with: static_library('andyx_objects',
    files(
      'credential_cache.cc',
      'credential_sources.cc',
      'directory_store.cc',
      'object_store.cc',
      'patient_store.cc',
      's3_client.cc',
      's3_errors.cc',
      's3_location.cc',
      's3_store.cc',
      'signature.cc',
      'xml.cc',
    ),
    override_options: quickly_built + one_unity_file,
    dependencies: [base_dep, boost, fmt, json, openssl]),
  dependencies: [base_dep])
