kafka_sources += files(
  'administration.cc',
  'producer_requests.cc',
  'transaction_exchange.cc',
)
