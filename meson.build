project('andyx', 'cpp',
  version: '0.8.0',
  license: 'Apache-2.0',
  meson_version: '>= 1.0.0',
  default_options: [
    'cpp_std=none',  # meson 1.0.1 does not know c++23; the flag is added below
    'buildtype=release',
    'optimization=2',  # as fast a server as with 3, built in a fifth less time
    'warning_level=3',
    'werror=true',
    'b_ndebug=false',  # assertions stay on
    'default_library=static',
    # Most of a file's compile time goes into its headers: many files share them. For one object for
    # each file, as clangd likes it: -Dunity=off.
    'unity=on',
    'unity_size=48',
  ])

cpp = meson.get_compiler('cpp')
add_project_arguments('-std=c++23', '-fno-strict-aliasing',
  # Failed assertions name a file as it is called here, and ccache knows it in another checkout.
  '-fmacro-prefix-map=@0@/../='.format(meson.global_build_root()),
  language: 'cpp')
add_project_arguments(cpp.get_supported_arguments(
  '-fno-semantic-interposition',  # else g++ inlines no function of a library that has a name outside
  '-Wshadow', '-Wnon-virtual-dtor', '-Woverloaded-virtual', '-Wimplicit-fallthrough',
  '-Wno-missing-field-initializers',  # designated initializers name what they set
), language: 'cpp')
if cpp.get_id() == 'gcc'
  # Debian has no newer cross compiler than 12, which tools/test-platform arm64 uses.
  if cpp.version().version_compare('< 16') and not meson.is_cross_build()
    error('Andy X needs GCC 16 or later, but the compiler has version ' + cpp.version())
  endif
  # g++ first collects garbage when its heap exceeds this size (in KiB) by this percentage. Each
  # collection takes seconds, and does not change the code.
  add_project_arguments(
    '--param=ggc-min-heapsize=' + (get_option('low_memory') ? '950000' : '1500000'),
    '--param=ggc-min-expand=' + (get_option('low_memory') ? '15' : '45'),
    language: 'cpp')
elif cpp.get_id() == 'clang'
  # Unlike g++, clang reports the braces that an initializer may omit.
  add_project_arguments('-Wno-missing-braces', language: 'cpp')
  # Debian's doctest uses __COUNTER__ in each test case, and includes <ciso646>, which is deprecated.
  add_project_arguments(cpp.get_supported_arguments('-Wno-c2y-extensions', '-Wno-#warnings'), language: 'cpp')
  # By default, it takes the standard library of the system's GCC, even if a newer g++ is in PATH. As a
  # subproject, the client must use the same library as the project around it.
  if not meson.is_subproject()
    runtime = run_command('g++', '-print-libgcc-file-name', check: true).stdout().strip()
    standard_library = '--gcc-install-dir=' + import('fs').parent(runtime)
    add_project_arguments(standard_library, language: 'cpp')
    add_project_link_arguments(standard_library, language: 'cpp')
  endif
endif
if (cpp.get_id() == 'clang' and get_option('b_sanitize').contains('undefined')
    and not get_option('fuzzers') and not meson.is_subproject())
  # ccache would not share the objects between checkouts if the option had an absolute path.
  configure_file(input: 'tools/support/sanitizer-ignorelist', output: 'sanitizer-ignorelist', copy: true)
  add_project_arguments('-fsanitize-blacklist=sanitizer-ignorelist', language: 'cpp')
endif
# A libstdc++ that was built for a glibc before 2.30, such as that of conda-forge, converts every timeout to the wall
# clock. If that clock were set back, a timed wait would last as much longer. Its headers can use the newer functions.
if cpp.has_header_symbol('pthread.h', 'pthread_cond_clockwait')
  foreach feature : ['COND_CLOCKWAIT', 'MUTEX_CLOCKLOCK', 'RWLOCK_CLOCKLOCK']
    macro = '_GLIBCXX_USE_PTHREAD_' + feature
    if not cpp.has_header_symbol('version', macro)
      add_project_arguments('-D@0@=1'.format(macro), language: 'cpp')
    endif
  endforeach
endif
add_project_arguments('-DANDYX_VERSION="@0@"'.format(meson.project_version()), language: 'cpp')

root_inc = include_directories('.')

# System headers: their warnings are not ours.
libuv = dependency('libuv', include_type: 'system')
flatbuffers = dependency('flatbuffers', include_type: 'system')
xxhash = dependency('libxxhash', include_type: 'system')
lz4 = dependency('liblz4', include_type: 'system')
zstd = dependency('libzstd', include_type: 'system')
openssl = dependency('openssl', version: '>= 3', include_type: 'system')
threads = dependency('threads')
flatc = find_program('flatc')

# The build of tools/development.ini has small units, which share precompiled headers, so that an edit is compiled
# quickly. Without optimization, storage and the network would be too slow to test with, so it optimizes those.
development = get_option('development')
precompiled_header = development ? {'cpp_pch': meson.project_source_root() / 'tools/support/precompiled.h'} : {}
always_optimized = development ? ['optimization=1'] : []
# Libraries that go into others as a whole are one unit in every build, because meson 1.0 expects an object too
# many of them when their sources fill the last unity file.
linked_as_a_whole = ['unity_size=256']
one_unity_file = development ? [] : linked_as_a_whole
if meson.is_subproject()
  # Warnings are for who works on Andy X. What else the options above say is up to the project around this
  # one: assertions and common headers are asked for once more.
  add_project_arguments('-w', '-UNDEBUG', language: 'cpp')
  linked_as_a_whole += ['unity=on']
endif

# The folders, in the order of their dependencies:
# protocol <- clients <- tools, protocol <- storage, raft <- server.
subdir('protocol')
subdir('clients')
if meson.is_subproject()  # other projects use the client, and need nothing of what follows
  subdir_done()
endif

# Storage reads RocksDB's write-ahead log itself, and the layout of that log is not a public interface.
# Raise the upper bound only after the storage and integration suites have passed with the new version.
rocksdb = dependency('rocksdb', version: ['>= 7.8', '< 9.11'], include_type: 'system')
# Many RocksDBs are built without RTTI, and have no typeinfo that a class derived from one of theirs
# could refer to. So what has such classes goes without, too; UBSan needs it to check types.
without_rtti = get_option('b_sanitize').contains('undefined') ? [] : ['-fno-rtti']
rocksdb_args = without_rtti
# Headers only: Debian's package has no pkg-config file, and its CMake file would need cmake.
cpp.check_header('doctest/doctest.h', required: true)
spdlog = dependency('spdlog', include_type: 'system')
fmt = dependency('fmt', include_type: 'system')
snappy = dependency('snappy', include_type: 'system')
re2 = dependency('re2', include_type: 'system')
pcre2 = dependency('libpcre2-8', version: '>= 10.42', include_type: 'system')
protobuf = dependency('protobuf', include_type: 'system')
zlib = dependency('zlib', include_type: 'system')
cli11 = dependency('CLI11', include_type: 'system')
toml = dependency('tomlplusplus', include_type: 'system')
json = dependency('nlohmann_json', include_type: 'system')
boost = dependency('boost', include_type: 'system')
cjose = dependency('cjose', include_type: 'system')
curl = dependency('libcurl', include_type: 'system')
hiredis = dependency('hiredis', required: get_option('redis'), include_type: 'system')
odbc = dependency('odbc', required: get_option('odbc'), include_type: 'system')
uring = dependency('liburing', required: get_option('io_uring'), include_type: 'system')
if not uring.found()
  uring = declare_dependency(compile_args: '-DANDYX_WITHOUT_IO_URING')
endif
yaml = dependency('yaml-cpp', include_type: 'system')

# Where no speed is at stake, that of the compiler counts.
quickly_built = get_option('optimization') in ['2', '3'] ? ['optimization=1'] : []
# The largest libraries are divided only to save memory, because each unit repeats many instantiations.
large_library = get_option('low_memory') ? ['unity_size=44'] : one_unity_file
# For libraries that neither throw nor catch, and that no caught exception passes through. It saves the
# code that would unwind each of their functions. An exception ends the process there in any case.
without_exceptions = ['-fno-exceptions']
# No file includes one of a higher floor: a build that does fails here.
custom_target('floors',
  command: [find_program('tools/support/floors.py'), meson.project_source_root(), '@DEPFILE@', '@OUTPUT@'],
  output: 'floors.ok',
  depfile: 'floors.d',
  build_by_default: true)

subdir('protocol/formats')
subdir('protocol/http')
subdir('storage')
subdir('raft')
subdir('clients/text')
subdir('tools/common')
subdir('server')
subdir('tools/mirror')
subdir('tools')
subdir('tools/reference')
subdir('tests')
