formats_test_sources = files(
  'avro_test.cc',
  'json_schema_pattern_test.cc',
  'json_schema_test.cc',
  'json_test.cc',
  'protobuf_test.cc',
)
