# The coordinator of Kafka transactions.
transaction_core_sources = files(
  'transaction_frames.cc',
  'transaction_requests.cc',
  'transaction_table.cc',
  'transactional_ids.cc',
)
