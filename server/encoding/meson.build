encoding_sources = files(
  'cluster_info.cc',
  'compaction_info.cc',
  'erasure_info.cc',
  'level_info.cc',
  'node_info.cc',
  'subscription_info.cc',
  'topic_info.cc',
  'user_info.cc',
)
