# These are part of server_tests, so tests/server/meson.build declares their suites.
objects_test_sources = files(
  'conformance_test.cc',
  'credentials_test.cc',
  'directory_store_test.cc',
  'http_client_test.cc',
  'patient_store_test.cc',
  's3_store_test.cc',
  'salvaging_store_test.cc',
  'signature_test.cc',
)

setup_script = meson.project_source_root() / 'tools' / 'setup'
minio_env = environment({'ANDYX_MINIO': run_command(setup_script, '--minio', check: true).stdout().strip()})
minio_env.set('PYTHONPATH', meson.project_source_root() / 'tests/kafka', meson.project_source_root() / 'tests/python',
  run_command(setup_script, '--python-packages', check: true).stdout().strip())
with_minio = find_program('with_minio.py')
