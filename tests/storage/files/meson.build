files_test_sources = files(
  'page_cache_test.cc',
  'record_file_test.cc',
  'twin_files_test.cc',
)
