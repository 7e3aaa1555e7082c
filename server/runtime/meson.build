runtime_sources = files(
  'durable_rows.cc',
  'read_pool.cc',
  'write_queue.cc',
)
