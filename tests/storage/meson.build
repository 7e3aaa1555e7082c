# File systems of tests, for the tests of other folders too.
fault_fs_lib = static_library('andyx_fault_fs',
  files('support/fault_files.cc', 'support/fault_fs.cc', 'support/read_hook.cc',
    'support/watermark_hook.cc'),
  cpp_args: rocksdb_args,
  include_directories: root_inc,
  dependencies: [rocksdb])
fault_fs_dep = declare_dependency(
  link_with: fault_fs_lib,
  include_directories: root_inc,
  dependencies: [rocksdb])

subdir('files')

storage_tests = executable('storage_tests',
  files(
    '../integration/support/small_disk.cc',
    'background_budget_test.cc',
    'background_rate_test.cc',
    'batch_rows_test.cc',
    'cache_bypass_test.cc',
    'conformance_test.cc',
    'copier_test.cc',
    'crc32c_test.cc',
    'damage_test.cc',
    'data_directory_test.cc',
    'database_options_test.cc',
    'direct_writer_test.cc',
    'disk_reserve_test.cc',
    'earlier_format_test.cc',
    'erasure_test.cc',
    'failure_test.cc',
    'format_upgrade_test.cc',
    'growth_test.cc',
    'key_store_test.cc',
    'live_blocks_test.cc',
    'log_index_test.cc',
    'lost_ends_test.cc',
    'lost_stretches_test.cc',
    'main.cc',
    'manifest_tail_test.cc',
    'moves_test.cc',
    'support/child_writer.cc',
    'support/outcome.cc',
    'poll_gain_test.cc',
    'power_failure_test.cc',
    'read_plan_test.cc',
    'read_pace_test.cc',
    'recovery_test.cc',
    'replacement_test.cc',
    'run_reader_test.cc',
    'segments_test.cc',
    'sort_pace_test.cc',
    'sort_plan_test.cc',
    'sorting_test.cc',
    'streamed_writes_test.cc',
    'space_test.cc',
    'unavailable_test.cc',
    'wal_file_test.cc',
    'wal_layout_test.cc',
    'wal_repair_test.cc',
    'wal_syncer_test.cc',
    'watermark_test.cc',
  ),
  files_test_sources,
  override_options: test_options + one_unity_file,
  kwargs: precompiled_header,
  dependencies: [storage_dep, files_dep, fault_fs_dep, doctest])
# Several processes, so that the slow files run side by side.
storage_parts = {
  'storage-files': '*tests/storage/files/*',
  'storage-damage': '*/damage_test.cc',
  'storage-power': '*/power_failure_test.cc,*/replacement_test.cc',
  'storage-sorting': '*/copier_test.cc,*/run_reader_test.cc,*/sorting_test.cc',
  'storage-growth': '*/erasure_test.cc,*/growth_test.cc,*/log_index_test.cc',
}
storage_part_files = []
foreach name, sources : storage_parts
  test(name, storage_tests, args: '--source-file=' + sources, timeout: 600)
  storage_part_files += sources
endforeach
test('storage', storage_tests, args: '--source-file-exclude=' + ','.join(storage_part_files),
  timeout: 600)
