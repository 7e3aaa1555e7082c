# Databases that keep the metadata, in place of Raft.
stores_sources = files('bounded_store.cc', 'chain_archive.cc', 'metadata_copy.cc', 'metadata_store.cc',
  'open_store.cc', 'repair_receipt.cc', 'repairing_store.cc', 'store_metadata_log.cc')
stores_args = []
if hiredis.found()
  stores_sources += files('redis_connection.cc', 'redis_sentinel.cc', 'redis_server_check.cc', 'redis_store.cc')
else
  stores_args += '-DANDYX_WITHOUT_REDIS'
endif
if odbc.found()
  stores_sources += files('odbc_connection.cc', 'odbc_error.cc', 'odbc_store.cc', 'sql_dialect.cc',
    'sql_login.cc', 'sql_session.cc')
else
  stores_args += '-DANDYX_WITHOUT_ODBC'
endif
