// Logs in to an SQL database with a password from a file, which the drivers need in different
// spellings. Blocks; any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "server/stores/metadata_store.h"
#include "server/stores/odbc_connection.h"

namespace andyx::server {

struct SqlTarget {
  std::string connection;  // an ODBC connection string
  StorePassword password;  // used if `connection` contains none
  bool assume_durable = false;
  SqlTimeouts timeouts{};
};

// Opens a connection without checking or creating anything.
Result<std::unique_ptr<OdbcConnection>> open_sql_database(const SqlTarget& target);

}  // namespace andyx::server
