kafka_groups_lib = static_library('andyx_kafka_groups',
  files(
    'administration.cc',
    'find_coordinator.cc',
    'group_exchange.cc',
    'membership.cc',
    'offset_commit.cc',
    'offset_fetch.cc',
  ),
  dependencies: kafka_dep)
kafka_groups_dep = declare_dependency(link_with: kafka_groups_lib, dependencies: kafka_dep)
