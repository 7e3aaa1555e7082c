# Each released version runs the test suites listed here. Every suite is a meson test of its own, so
# that one whose program is missing is reported as skipped. See README.md.
released_suites = {
  '2251891': ['data', 'refusals'],
  '9cef01d': ['data', 'refusals', 'metadata'],
  '5b45825': ['data', 'refusals', 'metadata'],
  '92ecf9c': ['data', 'refusals', 'metadata', 'tiered'],
  '4c318a91': ['data', 'refusals', 'metadata', 'tiered', 'keys'],
  '79562cb5': ['data', 'refusals', 'metadata', 'tiered', 'keys'],
  '718cc256': ['data', 'metadata', 'tiered', 'keys', 'jobs', 'cli', 'cpp', 'python', 'go'],
}
last_release = '718cc256'  # .ci/run --short leaves out the others.
with_fixed_ports = find_program('with-fixed-ports')
released_tests = executable('released_tests', files('released_test.cc'),
  override_options: test_options,
  dependencies: integration_dep)
released_program = executable('released_program', files(last_release / 'api.cc'),
  override_options: test_options + ['warning_level=0', 'werror=false'],
  dependencies: clients_dep)
foreach version, version_suites : released_suites
  foreach name : version_suites
    # The stored clusters of all versions use the same ports.
    has_cluster = name in ['data', 'refusals']
    test('released_@0@_@1@'.format(version, name), has_cluster ? with_fixed_ports : released_tests,
      args: (has_cluster ? [released_tests] : []) + ['--test-suite=' + name],
      suite: ['integration'] + (version == last_release ? [] : ['secondary']),
      env: programs + {
        'ANDYX_RELEASED': meson.current_source_dir() / version,
        'ANDYX_RELEASED_BINARIES': released_programs / version,
        'ANDYX_RELEASED_PROGRAM': released_program.full_path(),
      },
      depends: [andyx_server, andyx_cli, clock_shim, released_tests, released_program],
      timeout: 300)
  endforeach
endforeach
