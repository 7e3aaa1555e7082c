objects_tests = executable('objects_tests',
  files(
    'conformance_test.cc',
    'credentials_test.cc',
    'directory_store_test.cc',
    'http_client_test.cc',
    'patient_store_test.cc',
    's3_store_test.cc',
    'signature_test.cc',
  ),
  override_options: test_options,
  dependencies: [objects_dep, doctest])
test('objects', objects_tests, args: '--test-suite-exclude=minio,slow', suite: 'unit', timeout: 300)
test('objects-slow', objects_tests, args: '--test-suite=slow', suite: 'integration', timeout: 300)

setup_script = meson.project_source_root() / 'tools' / 'setup'
minio_env = environment({'ANDYX_MINIO': run_command(setup_script, '--minio', check: true).stdout().strip()})
minio_env.set('PYTHONPATH', meson.project_source_root() / 'tests/kafka', meson.project_source_root() / 'tests/python',
  run_command(setup_script, '--python-packages', check: true).stdout().strip())
test('objects-minio', find_program('with_minio.py'), args: [objects_tests, '--test-suite=minio'],
  env: minio_env, suite: 'integration', timeout: 300)
