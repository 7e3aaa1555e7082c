# Schemas: custom_target, because headers of generator() are invisible to other targets.
schema_names = ['common', 'topic', 'data', 'subscription', 'node', 'settings', 'raft', 'cluster', 'access', 'group', 'frame']
schema_headers = []
schema_files = []
foreach name : schema_names
  schema_files += files('schema' / name + '.fbs')
endforeach
foreach name : schema_names
  schema_headers += custom_target('schema_' + name,
    input: 'schema' / name + '.fbs',
    output: name + '_generated.h',
    depend_files: schema_files,
    command: [flatc, '--cpp', '--scoped-enums', '--cpp-std', 'c++17',
              '-I', meson.current_source_dir() / 'schema',
              '-o', meson.current_build_dir(), '@INPUT@'])
endforeach

# For x86 only, and not in every package of xxHash.
xxh_dispatch = cpp.links('''#include <xxh_x86dispatch.h>
  int main() { return XXH3_64bits("", 0) == 0; }''',
  dependencies: xxhash, name: 'xxHash that picks its instructions at run time')

protocol_lib = static_library('andyx_protocol',
  files(
    'batch/backup_file.cc',
    'base/durable_file.cc',
    'base/error.cc',
    'base/escaped_text.cc',
    'base/names.cc',
    'base/nearest_name.cc',
    'base/secret_text.cc',
    'base/shared_bytes.cc',
    'base/size_text.cc',
    'base/slab_arena.cc',
    'base/standard_files.cc',
    'batch/batch_builder.cc',
    'batch/batch_reader.cc',
    'batch/batch_slice.cc',
    'batch/batch_verify.cc',
    'batch/checksum.cc',
    'batch/compression.cc',
    'batch/key_hash.cc',
    'batch/run_writer.cc',
    'batch/runs.cc',
    'batch/scratch_buffer.cc',
    'batch/lost_batch.cc',
    'frame/foreign_protocol.cc',
    'frame/frame_reader.cc',
    'frame/frame_writer.cc',
    'frame/frame_verify.cc',
    'text/encodings.cc',
    'text/json_path.cc',
    'text/json_reader.cc',
    'text/json_string.cc',
    'text/utf8.cc',
  ),
  schema_headers,
  cpp_args: xxh_dispatch ? ['-DANDYX_XXH_DISPATCH'] : [],
  include_directories: [root_inc, include_directories('.')],
  override_options: always_optimized + linked_as_a_whole,
  dependencies: [flatbuffers, xxhash, lz4, zstd])

protocol_dep = declare_dependency(
  link_with: protocol_lib,
  sources: schema_headers,
  include_directories: [root_inc, include_directories('.')],
  dependencies: [flatbuffers, xxhash, lz4, zstd])

subdir('auth')
subdir('filter')
subdir('net')
subdir('tls')
subdir('link')
