kafka_sources += files(
  'kafka_connection.cc',
  'kafka_door.cc',
  'listeners.cc',
  'pending_request.cc',
  'requests.cc',
  'sasl.cc',
)
