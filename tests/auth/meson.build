auth_test_sources = files(
  'scram_test.cc',
)
