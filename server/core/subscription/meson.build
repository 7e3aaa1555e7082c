subscription_core_sources = files(
  'coordinator_core.cc',
  'cursor_notes.cc',
  'cursor_record.cc',
  'dead_letter_rounds.cc',
  'deferred_keys.cc',
  'delayed_counter.cc',
  'key_order.cc',
  'lag_search.cc',
  'offset_set.cc',
  'subscription_core.cc',
  'suspects.cc',
)
subscription_core_lib = static_library('andyx_subscription_core', subscription_core_sources,
  server_schema_headers,
  include_directories: server_inc,
  dependencies: [protocol_dep])

subscription_core_dep = declare_dependency(
  link_with: subscription_core_lib,
  sources: server_schema_headers,
  include_directories: server_inc,
  dependencies: [protocol_dep])
