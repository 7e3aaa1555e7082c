kafka_data_lib = static_library('andyx_kafka_data',
  files(
    'delete_records.cc',
    'describe_log_dirs.cc',
    'describe_producers.cc',
    'fetch.cc',
    'init_producer_id.cc',
    'list_offsets.cc',
    'offset_for_leader_epoch.cc',
    'produce.cc',
    'requested_topic.cc',
  ),
  dependencies: kafka_dep)
kafka_data_dep = declare_dependency(link_with: kafka_data_lib, dependencies: kafka_dep)
