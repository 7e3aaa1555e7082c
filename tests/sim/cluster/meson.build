# The simulator of real servers. It links the same libraries as andyx-server.
subdir('kafka')
cluster_sim_parts = {
  'runtime': files(
    'runtime/connecting.cc', 'runtime/connection.cc', 'runtime/history.cc', 'runtime/isolated_run.cc',
    'runtime/loop.cc', 'runtime/network.cc', 'runtime/process.cc', 'runtime/scheduler.cc',
    'runtime/socket.cc',
  ),
  'disk': files(
    'disk/device.cc', 'disk/disk.cc', 'disk/raft_store.cc', 'disk/shard.cc', 'disk/shard_content.cc',
    'disk/files.cc', 'disk/objects.cc',
  ),
  'workloads': files(
    'nodes/choices.cc', 'nodes/clients.cc', 'nodes/cluster.cc', 'nodes/coordinator_checker.cc',
    'nodes/faults.cc', 'nodes/image_checker.cc',
    'nodes/log_checker.cc', 'nodes/machine.cc', 'nodes/operator.cc', 'nodes/scenario.cc',
    'nodes/total_corruption.cc', 'nodes/node_calls.cc', 'nodes/stalled_work.cc',
    'nodes/sick_node.cc', 'nodes/sick_links.cc', 'nodes/sick_restarts.cc', 'nodes/uneven_load.cc',
    'nodes/running_jobs.cc', 'nodes/watched_writes.cc',
    'nodes/scale.cc', 'nodes/disaster.cc', 'nodes/damaged_object.cc',
    'nodes/accepted_loss.cc', 'nodes/failed_disks.cc', 'nodes/recreated_topic.cc', 'nodes/removed_node.cc',
    'nodes/outdated_disk.cc', 'nodes/power_cuts.cc', 'nodes/receipts.cc', 'nodes/side_clusters.cc',
    'nodes/user.cc', 'nodes/wrong_clocks.cc',
    'native/cancels.cc', 'native/clients.cc', 'native/deliveries.cc', 'native/ledger.cc',
    'native/job_checker.cc', 'native/jobs.cc',
    'native/outputs.cc', 'native/positions.cc', 'native/subscription.cc', 'native/topic.cc', 'native/workloads.cc',
    'kafka/client.cc', 'kafka/compaction_workload.cc', 'kafka/connection.cc', 'kafka/fetcher.cc',
    'kafka/group.cc', 'kafka/group_member.cc', 'kafka/group_workload.cc', 'kafka/log_workload.cc',
    'kafka/producer.cc', 'kafka/records.cc', 'kafka/share_workload.cc',
    'kafka/transaction_workload.cc', 'kafka/transactional_producer.cc', 'kafka/workloads.cc',
    'kafka/main_probe.cc', 'kafka/offset_checker.cc', 'kafka/recorded_topic.cc', 'kafka/topic_identities.cc',
    'keys/checker.cc', 'keys/workload.cc',
  ),
  'combined': files(
    'combined/features.cc', 'combined/ledger.cc', 'combined/protection.cc', 'combined/traffic.cc',
    'combined/share_group.cc', 'combined/versions.cc', 'combined/waiting.cc', 'combined/workload.cc',
  ),
  'main': files('main.cc'),
}
cluster_sim_args = {
  'runtime': ['-U_FORTIFY_SOURCE'],  # a fortified longjmp rejects a jump to another stack
  'disk': rocksdb_args,  # it derives from a class of storage
}
cluster_sim_libs = []
foreach name, sources : cluster_sim_parts
  # Optimizing the rest would take longer than it saves in tools/test.
  is_hot = name == 'runtime' and not sanitized
  cluster_sim_libs += static_library('andyx_simulated_' + name, sources, kafka_client_codecs,
    cpp_args: cluster_sim_args.get(name, []),
    override_options: (is_hot ? sim_options : test_options) + one_unity_file,
    kwargs: name == 'workloads' ? precompiled_header : {},
    dependencies: [server_dep, clients_dep, sim_kit_dep, cli11, openssl, spdlog])
endforeach
cluster_sim_dep = declare_dependency(
  sources: files('injected_faults.cc'),
  link_with: cluster_sim_libs,
  dependencies: [server_dep, sim_kit_dep])

# The linker keeps the first copy of each template, so the optimized server must precede the simulator.
server_objects = development ? [] : server_lib.extract_all_objects(recursive: false)
cluster_sim = executable('cluster-sim',
  objects: server_objects,
  override_options: sim_options,
  export_dynamic: true,  # for the names in a backtrace
  dependencies: cluster_sim_dep)
test('cluster-sim', find_program('seeds_test.py'), args: cluster_sim, suite: ['unit', 'sim', 'pure'], timeout: 1200,
  priority: 1200)

if with_injected_faults
  # The faulty cores are linked as a whole, so the linker takes nothing from the regular ones.
  cluster_sim_faulty = executable('cluster-sim-faulty',
    objects: server_objects,
    link_whole: faulty_core_libs,
    override_options: sim_options,
    export_dynamic: true,
    dependencies: [faulty_headers_dep, cluster_sim_dep])
  test('cluster-faulty', find_program('injected_faults_test.py'), args: cluster_sim_faulty, suite: 'faulty',
    timeout: 1800)
endif
