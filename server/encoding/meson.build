encoding_sources = files(
  'cluster_info.cc',
  'compaction_info.cc',
  'erasure_info.cc',
  'error_frame.cc',
  'level_info.cc',
  'metric_text.cc',
  'metrics.cc',
  'node_info.cc',
  'subscription_info.cc',
  'topic_info.cc',
  'user_info.cc',
)
