// The differences between the SQL databases that can store the metadata. Values and pure
// functions, for any thread.
//
// Every dialect ensures that a node which freezes at any point holds no lock for more than a few
// seconds, because a lock on the cluster's row keeps all other nodes from becoming the controller.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/error.h"
#include "server/stores/odbc_connection.h"

namespace andyx::server {

struct SqlStep {
  std::string sql;
  std::vector<SqlValue> values;
  // If the statement changes a different number of rows, the transaction is rolled back.
  std::optional<std::int64_t> required_rows = std::nullopt;
};

struct SqlDialect {
  struct Setting {
    enum class Need : std::uint8_t {
      kDurability,  // must be known to be right, unless the operator vouches for it
      kRequired,    // must not be known to be wrong
      kAdvised,     // causes a warning if it is wrong
    };

    const char* query;
    const char* required;  // the right result
    const char* remedy;
    Need need = Need::kDurability;
    const char* problem = "is not configured to store metadata durably";
  };

  std::string_view product;  // a prefix of the name that the driver reports
  const char* bytes_type;
  const char* table_suffix;
  // Options for the connection string. They keep the driver from waiting indefinitely for a
  // database that is gone, and from making unnecessary round trips.
  std::vector<std::string> driver_options;
  std::string session_setup;  // empty if there is none
  // Sets the query timeout once a connection is checked, for drivers that ignore their own.
  std::string limit_statements{};
  // Starts a transaction. If empty, each transaction is sent as one batch: see as_batch().
  std::string begin;
  // A connection pool may run each transaction in a different session, which it shares with other
  // clients. Every write then needs `begin`, and nothing may change the session.
  bool shares_sessions;
  std::vector<Setting> settings;
};

// Returns kBadArgument if the product is not supported.
Result<SqlDialect> find_sql_dialect(const std::string& product, const SqlTimeouts& timeouts = {});

// Returns the value of an attribute of an ODBC connection string, whose names have no case.
std::optional<std::string> connection_attribute(std::string_view connection, std::string_view name);

// Returns the ODBC connection string with those of the dialect's options that it does not set. An
// option in braces is a list of settings, which is merged with the user's list.
std::string with_driver_options(std::string connection, const SqlDialect& dialect);

struct SqlTable {
  std::string name, create;
};
std::vector<SqlTable> metadata_tables(const SqlDialect& dialect);

// Combines the steps into one Transact-SQL batch, which starts and ends its own transaction. Its
// only result is 1 if it committed, or 0 if a step did not change the required number of rows.
SqlStep as_batch(const std::vector<SqlStep>& steps);

}  // namespace andyx::server
