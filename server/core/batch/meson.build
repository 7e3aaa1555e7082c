# Kafka's record batches. This is not part of protocol/, so that the client library needs neither
# zlib nor Snappy.
batch_core_lib = static_library('andyx_batch_core',
  files(
    'kafka_batch.cc',
    'kafka_codecs.cc',
    'kafka_records.cc',
    'views.cc',
  ),
  include_directories: server_inc,
  dependencies: [protocol_dep, files_dep, fmt, snappy, zlib])

batch_core_dep = declare_dependency(
  link_with: batch_core_lib,
  include_directories: server_inc,
  dependencies: [protocol_dep])
