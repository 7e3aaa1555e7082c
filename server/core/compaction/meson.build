# Compaction: when a pass is due, what it removes, and when tombstones expire.
compaction_core_sources = files(
  'clean_history.cc',
  'compaction_core.cc',
  'compaction_pass.cc',
  'key_window.cc',
)
