kafka_sources += files(
  'share_fetch.cc',
  'share_offsets.cc',
  'share_sessions.cc',
)
