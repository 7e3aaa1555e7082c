tls_test_sources = files(
  'chain_test.cc',
  'tls_test.cc',
)
