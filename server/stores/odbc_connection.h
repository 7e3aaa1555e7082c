// One connection to an SQL database through ODBC, in autocommit mode: a transaction of several
// statements must be started explicitly. Blocks, as long as the driver does; one thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "protocol/base/error.h"
#include "server/stores/sql_timeouts.h"

namespace andyx::server {

using SqlBytes = std::vector<std::uint8_t>;
using SqlValue = std::variant<std::uint64_t, std::string, SqlBytes>;

struct SqlResult {
  std::vector<std::vector<std::string>> rows;  // numbers as text, bytes as they are, null as ""
  std::int64_t changed = 0;

  // Of the first column of the first row.
  std::string text() const { return rows.empty() ? std::string{} : rows.front().front(); }
};

struct OdbcLogin {
  std::string connection;  // an ODBC connection string
  SqlTimeouts timeouts{};
  bool is_wide = false;  // passes the string as UTF-16, if it is valid UTF-8

  bool operator==(const OdbcLogin&) const = default;
};

class OdbcConnection {
 public:
  // kUnreachable, kUnauthorized, kBadArgument (no such driver or data source, or a TLS
  // certificate was rejected).
  static Result<std::unique_ptr<OdbcConnection>> open(const OdbcLogin& login);
  ~OdbcConnection();
  OdbcConnection(const OdbcConnection&) = delete;
  OdbcConnection& operator=(const OdbcConnection&) = delete;

  // Fails with a statement_error() (odbc_error.h).
  // Of several statements, returns the rows of the first one that has any columns.
  Result<SqlResult> run(const std::string& sql, const std::vector<SqlValue>& values = {});
  // Makes the driver cancel each later statement that takes longer.
  void set_query_timeout(std::chrono::milliseconds timeout) { query_timeout_ = timeout; }

  const std::string& product() const { return product_; }  // "PostgreSQL"
  const std::string& version() const { return version_; }

 private:
  OdbcConnection() = default;
  std::string info(std::uint16_t what) const;

  void* environment_ = nullptr;
  void* connection_ = nullptr;
  bool connected_ = false;
  std::chrono::milliseconds query_timeout_{0};  // 0: the driver's default
  bool is_microsoft_driver_ = false;
  std::string product_, version_;
};

}  // namespace andyx::server
