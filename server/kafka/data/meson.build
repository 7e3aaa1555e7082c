kafka_sources += files(
  'delete_records.cc',
  'describe_log_dirs.cc',
  'describe_producers.cc',
  'fetch.cc',
  'init_producer_id.cc',
  'list_offsets.cc',
  'offset_for_leader_epoch.cc',
  'produce.cc',
  'requested_topic.cc',
)
