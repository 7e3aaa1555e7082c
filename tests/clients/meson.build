clients_test_sources = files(
  'admin_cluster_test.cc',
  'answer_queue_test.cc',
  'batch_accumulator_test.cc',
  'connection_test.cc',
  'consumer_partitions_test.cc',
  'consumer_test.cc',
  'cluster_clock_test.cc',
  'cluster_test.cc',
  'consumer_cluster_test.cc',
  'descriptor_test.cc',
  'fake_cluster.cc',
  'fake_server.cc',
  'held_ranges_test.cc',
  'job_claims_test.cc',
  'key_order_test.cc',
  'keys_test.cc',
  'message_batch_test.cc',
  'named_producer_test.cc',
  'partition_route_test.cc',
  'partition_turns_test.cc',
  'producer_cluster_test.cc',
  'producer_core_random_test.cc',
  'producer_core_test.cc',
  'producer_test.cc',
  'receive_buffer_test.cc',
  'reporting_test.cc',
  'sealed_batch_test.cc',
  'send_window_test.cc',
  'taken_batches_test.cc',
  'work_test.cc',
)

test('examples', find_program('with_server'),
  args: [andyx_server, files('run_examples'), example_producer, example_consumer, example_worker],
  depends: [andyx_server, example_producer, example_consumer, example_worker],
  suite: 'integration', timeout: 120)
if not sanitized  # who uses the installed library would need the sanitizer's flags
  test('installed', find_program('run_installed'),
    args: [meson.project_source_root(), meson.project_build_root(), get_option('prefix')],
    depends: [andyx_server, andyx_cli, andyx_bench, completions, andyx_installed],
    suite: 'install', timeout: 900)  # .ci/run runs it; it compiles the client again
endif

# The C++ client in the suite that every client passes: clients/conformance/run.
executable('conformance_driver',
  files('conformance/driver.cc', 'conformance/formats.cc', 'conformance/scripted_worker.cc', 'conformance/values.cc'),
  override_options: sim_options,  # Some requests have 16 MB of JSON.
  dependencies: [clients_dep, json])
