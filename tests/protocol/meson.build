protocol_tests = executable('protocol_tests',
  files(
    'backup_file_test.cc',
    'batch_nulls_test.cc',
    'batch_slice_test.cc',
    'batch_test.cc',
    'batch_verify_test.cc',
    'compression_test.cc',
    'durable_file_test.cc',
    'error_test.cc',
    'escaped_text_test.cc',
    'format_doc_test.cc',
    'frame_reader_test.cc',
    'frame_verify_test.cc',
    'frame_writer_test.cc',
    'golden_batch_test.cc',
    'key_hash_test.cc',
    'lost_batch_test.cc',
    'names_test.cc',
    'nearest_name_test.cc',
    'open_database_test.cc',
    'secret_text_test.cc',
    'shared_bytes_test.cc',
    'size_text_test.cc',
    'slab_arena_test.cc',
    'varint_test.cc',
  ),
  override_options: test_options,
  dependencies: [protocol_dep, doctest])
test('protocol', protocol_tests, workdir: meson.project_source_root(), timeout: 300)

# Rewrites golden/*.bin: the files are committed, so this is run by hand only.
executable('write_golden', files('write_golden.cc'), dependencies: protocol_dep,
  build_by_default: false)
