# Each released version runs the test suites listed here. Every suite is a meson test of its own, so
# that one whose program is missing is reported as skipped. See README.md.
released_suites = {
  '2251891': ['data', 'cli', 'cpp'],
  '9cef01d': ['data', 'metadata', 'cli', 'cpp', 'python', 'go'],
  '5b45825': ['data', 'metadata', 'cli', 'cpp', 'python', 'go'],
  '92ecf9c': ['data', 'metadata', 'tiered', 'cli', 'cpp', 'python', 'go'],
  '4c318a91': ['data', 'metadata', 'tiered', 'keys', 'cli', 'cpp', 'python', 'go'],
}
released_tests = executable('released_tests', files('released_test.cc'),
  override_options: test_options,
  dependencies: integration_dep)
foreach version, version_suites : released_suites
  released_program = executable('released_program_' + version, files(version / 'api.cc'),
    override_options: test_options + ['warning_level=0', 'werror=false'],
    dependencies: clients_dep)
  foreach name : version_suites
    test('released_@0@_@1@'.format(version, name), released_tests,
      args: '--test-suite=' + name,
      suite: 'integration',
      env: programs + {
        'ANDYX_RELEASED': meson.current_source_dir() / version,
        'ANDYX_RELEASED_BINARIES': released_programs / version,
        'ANDYX_RELEASED_PROGRAM': released_program.full_path(),
      },
      depends: [andyx_server, andyx_cli, released_program],
      is_parallel: name != 'data',  # The stored clusters of all versions use the same ports.
      timeout: 300)
  endforeach
endforeach
