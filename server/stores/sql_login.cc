#include "server/stores/sql_login.h"

#include <algorithm>
#include <cctype>
#include <utility>
#include <vector>

#include "protocol/base/try.h"
#include "server/stores/sql_dialect.h"

namespace andyx::server {
namespace {

// Without braces, PostgreSQL's driver would decode + and %. Without the last semicolon, FreeTDS
// would treat the brace as part of the password.
std::string with_password(const std::string& connection, const std::string& spelling) {
  if (spelling.empty()) return connection;
  const char* separator = connection.empty() || connection.ends_with(';') ? "" : ";";
  return connection + separator + "PWD={" + spelling + "};";
}

std::string with_doubled_braces(const std::string& password) {
  std::string doubled;
  for (const char c : password) doubled.append(c == '}' ? 2 : 1, c);
  return doubled;
}

// A data source can hide the driver, which then shows only in its errors.
std::string driver_name(const std::string& connection) {
  std::string driver = connection_attribute(connection, "Driver").value_or("");
  std::ranges::transform(driver, driver.begin(), [](unsigned char c) { return std::tolower(c); });
  return driver;
}

// Returns the logins to try, the most likely one first. Nearly all passwords have only one.
//
// ODBC doubles a closing brace. FreeTDS 1.3 does not undo that, and ends the value at the first
// "};". Later versions do, and reject a single brace before they connect. Neither FreeTDS nor
// Microsoft's driver reads a narrow string as UTF-8.
std::vector<OdbcLogin> logins_for(const SqlTarget& target, const std::string& password) {
  std::vector<OdbcLogin> logins;
  const auto add = [&](const std::string& spelling, bool for_sql_server) {
    OdbcLogin login{.connection = with_password(target.connection, spelling),
                    .timeouts = target.timeouts};
    login.is_wide = for_sql_server &&
                    std::ranges::any_of(login.connection, [](unsigned char c) { return c > 127; });
    if (std::ranges::find(logins, login) == logins.end()) logins.push_back(std::move(login));
  };
  const std::string driver = driver_name(target.connection);
  const bool is_microsoft = driver.contains("sql server") || driver.contains("msodbcsql");
  if (!is_microsoft && !driver.contains("tds")) add(with_doubled_braces(password), false);
  if (!is_microsoft && !password.contains("};")) add(password, true);
  add(with_doubled_braces(password), true);
  return logins;
}

bool may_be_misspelled(const Error& error) {
  return error.message.contains("SQL Server]") &&
         (error.code == ErrorCode::kUnauthorized || error.message.contains("connection string"));
}

// Returns why the driver that has reported the error may have changed the password, or null.
const char* driver_limit(const Error& error, const std::string& password) {
  if (error.code != ErrorCode::kUnauthorized) return nullptr;
  if (error.message.contains("[FreeTDS]") && password.contains("};"))
    return "FreeTDS 1.3 cannot send a password in which a semicolon follows a closing brace.";
  if (error.message.contains("[ma-") && (password.starts_with(' ') || password.ends_with(' ')))
    return "MariaDB's driver cannot send a password that starts or ends with a space.";
  return nullptr;
}

Result<std::unique_ptr<OdbcConnection>> log_in_with(const SqlTarget& target,
                                                    const std::string& password) {
  Error error;
  for (const OdbcLogin& login : logins_for(target, password)) {
    auto opened = OdbcConnection::open(login);
    if (opened) return opened;
    const bool tries_next = may_be_misspelled(opened.error());
    if (!tries_next || error.code != ErrorCode::kUnauthorized) error = std::move(opened.error());
    if (!tries_next) break;
  }
  if (const char* limit = driver_limit(error, password)) {
    error.specific_remedy =
        std::string(limit) + " Change it in the database and in --metadata-store-password-file.";
  }
  return std::unexpected(std::move(error));
}

}  // namespace

Result<std::unique_ptr<OdbcConnection>> open_sql_database(const SqlTarget& target) {
  if (connection_attribute(target.connection, "PWD")) return log_in_with(target, {});
  const Result<std::string> password = target.password();
  ANDYX_TRY(password);
  return log_in_with(target, *password);
}

}  // namespace andyx::server
