net_test_sources = files(
  'address_test.cc',
  'connect_test.cc',
  'connection_test.cc',
  'listen_test.cc',
  'loop_test.cc',
  'names_shim.cc',
  'names_test.cc',
)
