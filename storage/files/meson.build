files_lib = static_library('andyx_files',
  files(
    'bad_blocks.cc',
    'crc32c.cc',
    'guarded_files.cc',
    'log_writer.cc',
    'page_cache.cc',
    'record_file.cc',
    'table_sum.cc',
    'twin_file.cc',
    'twin_files.cc',
    'twin_mender.cc',
    'twin_text.cc',
    'whole_file.cc',
  ),
  cpp_args: rocksdb_args,
  include_directories: root_inc,
  override_options: always_optimized + one_unity_file,
  dependencies: [protocol_dep, rocksdb, xxhash, threads])
files_dep = declare_dependency(
  link_with: files_lib,
  include_directories: root_inc,
  dependencies: [protocol_dep, rocksdb, threads])
