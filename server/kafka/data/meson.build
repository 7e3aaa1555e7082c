kafka_sources += files(
  'delete_records.cc',
  'describe_log_dirs.cc',
  'describe_producers.cc',
  'fetch.cc',
  'fetch_session.cc',
  'fetch_session_cache.cc',
  'init_producer_id.cc',
  'list_offsets.cc',
  'offset_for_leader_epoch.cc',
  'offsets_topic.cc',
  'produce.cc',
  'requested_topic.cc',
)
