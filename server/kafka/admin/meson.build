# The Kafka requests about the cluster, topics, configurations and ACLs.
kafka_sources += files(
  'acls.cc',
  'cluster.cc',
  'config_keys.cc',
  'configs.cc',
  'group_configs.cc',
  'list_config_resources.cc',
  'metadata.cc',
  'topic_configs.cc',
  'topics.cc',
)
