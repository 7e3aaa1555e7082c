# The Kafka frontend. `kafka_dep` is what the handlers build on. Each folder of handlers
# defines kafka_FOLDER_dep, and the listener calls them.
subdir('wire')

kafka_lib = static_library('andyx_kafka',
  files(
    'broker_departures.cc',
    'errors.cc',
    'names.cc',
  ),
  dependencies: [api_dep, kafka_wire_dep, fmt])
kafka_dep = declare_dependency(link_with: kafka_lib, dependencies: [api_dep, kafka_wire_dep, fmt])

subdir('admin')
subdir('transactions')
subdir('data')
subdir('groups')
subdir('share')
subdir('listener')
