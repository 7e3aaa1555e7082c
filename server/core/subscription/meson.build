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
