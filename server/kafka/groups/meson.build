kafka_sources += files(
  'administration.cc',
  'find_coordinator.cc',
  'group_exchange.cc',
  'member_heartbeat.cc',
  'membership.cc',
  'modern_describe.cc',
  'offset_commit.cc',
  'offset_fetch.cc',
  'topic_pattern.cc',
)
