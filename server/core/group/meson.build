# Kafka's consumer groups: members, offsets, and the log that stores them.
group_core_sources = files(
  'assignors.cc',
  'classic_group.cc',
  'consumer_protocol.cc',
  'group_journal.cc',
  'group_record.cc',
  'group_settings.cc',
  'group_subscriptions.cc',
  'group_table.cc',
  'group_table_offsets.cc',
  'group_table_views.cc',
  'group_view.cc',
  'modern_group.cc',
  'modern_group_assignment.cc',
  'modern_group_classic.cc',
  'modern_group_heartbeat.cc',
  'offset_store.cc',
)
