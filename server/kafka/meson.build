# The Kafka frontend. The listener calls the handlers in the other folders.
subdir('wire')

kafka_sources = files(
  'broker_departures.cc',
  'errors.cc',
  'names.cc',
)
subdir('admin')
subdir('transactions')
subdir('data')
subdir('groups')
subdir('share')
subdir('listener')
