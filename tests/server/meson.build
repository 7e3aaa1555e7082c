# Debian's RocksDB is not instrumented for TSan: the memory twin serves there.
rocksdb_tests = []
if get_option('b_sanitize') != 'thread'
  rocksdb_tests = files('app/applied_metadata_test.cc', 'broker/subscription/due_restart_test.cc', 'app/metadata_start_test.cc',
                        'app/change_verdict_test.cc', 'app/released_metadata_test.cc')
endif

server_test_sources = files(
  'broker/activity/activity_history_test.cc',
  'http/search_governor_test.cc',
  'native/relay_route_test.cc',
  'core/subscription/coordinator_core_random_test.cc',
  'core/subscription/coordinator_core_test.cc',
  'broker/loop/allowance_test.cc',
  'broker/memory/memory_gate_test.cc',
  'broker/memory/write_window_test.cc',
  'broker/subscription/due_index_test.cc',
  'broker/loop/filter_pace_test.cc',
  'core/partition/due_summary_test.cc',
  'core/partition/dedup_window_test.cc',
  'core/partition/lost_messages_test.cc',
  'core/metadata/metadata_apply_test.cc',
  'metadata/metadata_controller_core_test.cc',
  'metadata/metadata_controller_test.cc',
  'core/metadata/metadata_identity_test.cc',
  'core/metadata/metadata_index_test.cc',
  'metadata/metadata_log_conformance.cc',
  'metadata/metadata_log_test.cc',
  'core/metadata/metadata_partition_list_test.cc',
  'metadata/metadata_scope_controller_test.cc',
  'core/metadata/kept_policy_test.cc',
  'core/metadata/key_versions_test.cc',
  'core/metadata/metadata_protection_test.cc',
  'core/metadata/metadata_scope_test.cc',
  'core/metadata/metadata_setting_keys_test.cc',
  'core/metadata/metadata_producer_test.cc',
  'core/metadata/metadata_usage_test.cc',
  'core/metadata/schema_registry_test.cc',
  'stores/chain_archive_test.cc',
  'stores/repairing_store_test.cc',
  'metadata/metadata_snapshot_test.cc',
  'metadata/metadata_bytes_test.cc',
  'broker/log/abort_index_test.cc',
  'core/partition/participant_test.cc',
  'core/partition/partition_core_test.cc',
  'broker/replica/partition_damage_test.cc',
  'broker/replica/partition_retention_test.cc',
  'broker/log/produce_queue_test.cc',
  'broker/log/producer_fence_test.cc',
  'broker/session/producer_places_test.cc',
  'core/partition/producer_table_test.cc',
  'metadata/proposal_relay_test.cc',
  'metadata/raft_controllers_test.cc',
  'metadata/raft_metadata_log_test.cc',
  'broker/kept_disk.cc',
  'core/partition/retention_core_test.cc',
  'core/partition/tail_cache_test.cc',
  'broker/schemas/tenant_lanes_test.cc',
  'registry/schema_cache_test.cc',
  'runtime/deadlines_test.cc',
  'broker/log/bounded_recovery_test.cc',
  'broker/log/log_reads_test.cc',
  'core/partition/producer_deltas_test.cc',
  'runtime/read_pool_test.cc',
  'runtime/write_queue_test.cc',
)

# Several suites share each of the following programs, because most of the compile time goes into the
# headers that they have in common. A suite consists of the test cases in its files.
core_suites = {
  'subscription-core': [
    'core/subscription/adaptive_prefetch_test.cc',
    'core/subscription/batch_filter_test.cc',
    'core/subscription/cancel_core_test.cc',
    'core/subscription/cursor_record_test.cc',
    'core/subscription/expiry_test.cc',
    'core/subscription/job_model_test.cc',
    'core/subscription/job_rules_test.cc',
    'core/subscription/offset_set_test.cc',
    'core/subscription/outbox_test.cc',
    'core/subscription/pipeline_random_test.cc',
    'core/subscription/pipeline_test.cc',
    'core/subscription/queue_test.cc',
    'core/subscription/rate_limit_test.cc',
    'core/subscription/subscription_core_delivery_test.cc',
    'core/subscription/subscription_core_ends_test.cc',
    'core/subscription/subscription_core_machine.cc',
    'core/subscription/subscription_core_machine_checks.cc',
    'core/subscription/subscription_core_machine_time.cc',
    'core/subscription/subscription_core_model_test.cc',
    'core/subscription/subscription_core_shared_test.cc',
    'core/subscription/subscription_core_state_test.cc',
    'core/subscription/subscription_core_test.cc',
    'core/subscription/subscription_core_time_test.cc',
  ],
  'replication-core': [
    'core/replication/catch_up_pace_test.cc',
    'core/replication/comparison_test.cc',
    'core/replication/synced_epoch_test.cc',
    'core/replication/distant_follower_test.cc',
    'core/replication/epoch_table_test.cc',
    'core/replication/main_core_set_test.cc',
    'core/replication/main_core_test.cc',
    'core/replication/record_rules_test.cc',
    'core/replication/replica_core_test.cc',
  ],
  'cluster-core': [
    'core/cluster/arrange_test.cc',
    'core/cluster/balance_test.cc',
    'core/cluster/blocked_moves_test.cc',
    'core/cluster/clock_vote_test.cc',
    'core/cluster/cluster_core_test.cc',
    'core/cluster/cluster_status_test.cc',
    'core/cluster/verdicts_test.cc',
    'core/cluster/mirror_watch_test.cc',
    'core/cluster/problem_test.cc',
    'core/cluster/cluster_problems_test.cc',
    'core/cluster/visible_topics_test.cc',
    'core/cluster/divergence_test.cc',
    'core/cluster/formation_test.cc',
    'core/cluster/key_index_moves_test.cc',
    'core/cluster/isolation_test.cc',
    'core/cluster/large_cluster_test.cc',
    'core/cluster/lease_test.cc',
    'core/cluster/node_in_sync_test.cc',
    'core/cluster/voters_test.cc',
    'core/cluster/voter_wait_test.cc',
    'core/cluster/whereabouts_test.cc',
    'core/cluster/zone_voters_test.cc',
    'core/cluster/zones_test.cc',
    'metadata/metadata_cluster_controller_test.cc',
    'core/metadata/metadata_cluster_random_test.cc',
    'core/metadata/metadata_cluster_test.cc',
    'core/metadata/metadata_durability_test.cc',
    'core/metadata/identities_after_deletion_test.cc',
    'core/metadata/replacement_test.cc',
    'core/metadata/draft_test.cc',
    'core/metadata/released_hashes_test.cc',
    'core/metadata/unconfirmed_acks_test.cc',
    'core/cluster/feature_level_test.cc',
    'core/metadata/metadata_placement_test.cc',
    'core/metadata/topic_growth_test.cc',
    'core/metadata/acl_test.cc',
    'core/metadata/kafka_metadata_test.cc',
    'metadata/metadata_recovered_test.cc',
    'core/partition/send_pattern_test.cc',
    'core/partition/traffic_meter_test.cc',
    'core/partition/dedup_memory_test.cc',
  ],
  'group-core': [
    'core/group/assignors_test.cc',
    'core/group/classic_group_test.cc',
    'core/group/group_journal_test.cc',
    'core/group/group_aging_test.cc',
    'core/group/group_offsets_test.cc',
    'core/group/group_record_test.cc',
    'core/group/modern_group_test.cc',
    'core/group/modern_simulation.cc',
    'core/group/pending_offsets_test.cc',
    'core/group/simulation.cc',
    'core/group/simulation_test.cc',
  ],
  'transaction-core': [
    'core/transaction/transaction_table_test.cc',
    'core/transaction/simulated_cluster.cc',
    'core/transaction/simulation_test.cc',
  ],
  'keys-core': [
    'core/keys/index_validity_test.cc',
    'core/keys/key_conditions_test.cc',
    'core/keys/key_cache_test.cc',
    'core/keys/key_tail_test.cc',
    'core/keys/indexer_core_test.cc',
  ],
  'key-checker': [
    '../sim/cluster/keys/checker.cc',
    '../sim/cluster/keys/checker_test.cc',
  ],
  'compaction-core': [
    'core/compaction/compaction_core_test.cc',
    'core/compaction/compaction_pass_test.cc',
    'core/compaction/simulation.cc',
    'core/compaction/simulation_test.cc',
  ],
}
core_sources = []
foreach name, sources : core_suites
  core_sources += sources
endforeach
core_tests = executable('core_tests', core_sources,
  override_options: test_options + one_unity_file,
  kwargs: precompiled_header,
  dependencies: [metadata_memory_dep, sim_kit_dep, doctest])
foreach name, sources : core_suites
  test(name, core_tests, args: '--source-file=*/' + ',*/'.join(sources).replace('../', ''), timeout: 300,
    suite: ['unit', 'tsan', 'pure'])
endforeach

node_suites = {
  'sole-copy': [
    'broker/replication/sole_copy_test.cc',
  ],
  'topic-deletion': ['broker/assembly/topic_deletion_test.cc'],
  'config-file': [
    'base/config_file_test.cc',
  ],
  'jwt-keys': [
    'base/jwt_keys_test.cc',
    'base/variables_test.cc',
  ],
  'backup': ['backup/remote_log_test.cc', 'backup/upload_failures_test.cc', 'backup/upload_queue_test.cc'],
  'disks': ['broker/disks/isolated_shard_test.cc', 'broker/disks/restore_queue_test.cc'],
  'kafka-batch': [
    'broker/log/time_lookup_test.cc',
    'core/batch/batch_editor_test.cc',
    'core/batch/kafka_batch_test.cc',
    'core/batch/kafka_delays_test.cc',
    'core/batch/views_test.cc',
    'core/batch/runs_test.cc',
    'core/keys/key_batches_test.cc',
    'core/partition/hidden_offsets_test.cc',
    'core/partition/kafka_producers_test.cc',
    'kafka/broker_departures_test.cc',
  ],
  'cluster': [
    'cluster/heartbeats_test.cc',
    'cluster/membership_test.cc',
    'cluster/node_links_test.cc',
    'cluster/remote_metadata_log_test.cc',
    '../net/names_shim.cc',
  ],
  'mains': ['api/applied_deletions_test.cc', 'api/released_frames_test.cc', 'broker/loop/mains_test.cc'],
}
node_sources = []
foreach name, sources : node_suites
  node_sources += sources
endforeach
server_tests = executable('server_tests', server_test_sources, rocksdb_tests, node_sources, objects_test_sources,
  override_options: test_options + half_unity_file,
  kwargs: precompiled_header,
  link_with: raft_host_test_support,
  dependencies: [server_dep, objects_dep, metadata_memory_dep, cjose, doctest])
foreach name, sources : node_suites
  test(name, server_tests, args: '--source-file=*/' + ',*/'.join(sources), timeout: 300, suite: ['unit', 'tsan'])
endforeach
test('released-metadata', server_tests, args: '--source-file=*/released_metadata_test.cc',
  workdir: meson.project_source_root(), timeout: 300, suite: 'integration')
test('server', server_tests, args: '--source-file-exclude=*tests/objects/*,*/released_metadata_test.cc,*/' + ',*/'.join(node_sources),
  workdir: meson.project_source_root(), timeout: 300, suite: ['unit', 'tsan'])

objects_cases = '--source-file=*tests/objects/*'
test('objects', server_tests, args: [objects_cases, '--test-suite-exclude=minio,slow'], suite: 'unit', timeout: 300)
test('objects-slow', server_tests, args: [objects_cases, '--test-suite=slow'], suite: 'integration', timeout: 300)
test('objects-minio', with_minio, args: [server_tests, objects_cases, '--test-suite=minio'],
  env: minio_env, suite: 'integration', timeout: 300)

# These cases run in the server simulator.
scripted_suites = {
  'over-nodes': [
    'api/line_protocol.cc',
    'api/line_protocol_test.cc',
    'broker/replication/two_nodes_test.cc',
  ],
  'replicated-partition': [
    'broker/loop/deferred_opens_test.cc',
    'broker/replica/healing_test.cc',
    'broker/replication/kafka_replication_test.cc',
    'broker/replication/replicated_partition_test.cc',
  ],
}
scripted_sources = ['broker/kept_disk.cc', '../sim/cluster/scripted/cluster.cc', '../sim/cluster/scripted/main.cc']
foreach name, sources : scripted_suites
  scripted_sources += sources
endforeach
scripted_tests = executable('scripted_tests', scripted_sources,
  override_options: test_options + one_unity_file,
  link_with: cluster_sim_libs,
  dependencies: [server_dep, sim_kit_dep, doctest])
foreach name, sources : scripted_suites
  test(name, scripted_tests, args: '--source-file=*/' + ',*/'.join(sources), timeout: 300, suite: ['unit', 'sim', 'pure'])
endforeach

if with_injected_faults
  core_faulty_tests = executable('core_faulty_tests',
    files(
      'core/compaction/simulation.cc',
      'core/compaction/simulation_test.cc',
      'core/group/injected_faults_test.cc',
      'core/group/modern_simulation.cc',
      'core/group/simulation.cc',
      'core/replication/replica_core_test.cc',
      'core/transaction/simulated_cluster.cc',
      'core/transaction/simulation_test.cc',
    ),
    override_options: test_options,
    dependencies: [faulty_core_dep, auth_dep, sim_kit_dep, doctest])
  test('core-faulty', core_faulty_tests, suite: 'faulty', timeout: 300)
endif

# It counts allocations, which needs a dedicated program.
controller_cost_test = executable('controller_cost_test',
  files('core/cluster/controller_cost_test.cc'),
  override_options: test_options,
  link_with: allocations_lib,
  dependencies: [control_dep, doctest])
test('controller-cost', controller_cost_test, timeout: 300, suite: 'unit')

# Figures, not a test: build-dir/tests/server/controller_bench NODES [EVENT]
executable('controller_bench', files('core/cluster/controller_bench.cc'), dependencies: control_dep,
  build_by_default: false)
