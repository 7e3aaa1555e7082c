partition_core_sources = files(
  'aborted_transactions.cc',
  'due_row.cc',
  'due_summary.cc',
  'dedup_memory.cc',
  'dedup_window.cc',
  'lost_messages.cc',
  'participant.cc',
  'partition_core.cc',
  'producer_deltas.cc',
  'producer_table.cc',
  'retention_core.cc',
  'tail_cache.cc',
)
