#include "server/stores/odbc_error.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

namespace andyx::server {
namespace {

constexpr const char* kCheckLogin =
    "Check UID in the connection string, and the password in PWD or in "
    "--metadata-store-password-file.";

struct SqlServerCause {
  std::vector<std::int32_t> numbers;
  ErrorCode code;
  const char* remedy;
};

// SQL Server's SQLSTATEs and texts do not distinguish these causes. If several are reported, the
// first one here counts: for example, "login failed" follows the reason why a database is offline.
// The first three are the transient errors of Microsoft's SqlConfigurableRetryFactory, and 18401.
const SqlServerCause* sql_server_cause(const OdbcDiagnostics& diagnostics) {
  static const std::vector<SqlServerCause> causes{
      {{233, 997, 4221, 10053, 10054, 10060, 10928, 10929, 18401, 40143, 40197, 40501, 40540, 40613,
        42108, 42109, 49918, 49919, 49920},
       ErrorCode::kConnectionLost,
       "If this persists, check the state of the database and its log."},
      {{4060},
       ErrorCode::kUnreachable,
       "If this persists, check Database in the connection string, and that this user may use it."},
      {{1204, 1205, 1222},
       ErrorCode::kUnreachable,
       "If this persists, check which session holds locks on the tables andyx_metadata*."},
      {{1101, 1105, 9002, 40544},
       ErrorCode::kDiskFull,
       "Free space in the database or in its transaction log."},
      {{3906}, ErrorCode::kBadArgument, "Connect to the primary, or make the database writable."},
      {{208},
       ErrorCode::kBadArgument,
       "Run andyx-server metadata schema to print the statements that create the tables."},
      {{229, 230, 262},
       ErrorCode::kUnauthorized,
       "Run andyx-server metadata schema to print the grants that this user needs."},
      {{18452, 18456, 18470, 18486, 18487, 18488}, ErrorCode::kUnauthorized, kCheckLogin}};
  for (const SqlServerCause& cause : causes) {
    for (const OdbcDiagnostic& each : diagnostics) {
      // Other databases use the same numbers for other errors.
      if (each.text.contains("SQL Server]") && std::ranges::count(cause.numbers, each.number) != 0)
        return &cause;
    }
  }
  return nullptr;
}

// Uses the class of the SQLSTATE, which all databases share, if the driver reports a specific one.
ErrorCode general_code(const OdbcDiagnostic& diagnostic) {
  const std::string& state = diagnostic.state;
  const std::string& text = diagnostic.text;
  if (state == "HYT00" || state == "HYT01") return ErrorCode::kTimedOut;
  // FreeTDS numbers its own errors, which concern the connection, from 20000.
  if (state.starts_with("08") || state.starts_with("57P") ||
      (text.contains("[FreeTDS]") && diagnostic.number / 1'000 == 20))
    return ErrorCode::kConnectionLost;
  if (state.starts_with("28")) return ErrorCode::kUnauthorized;
  if (state.starts_with("23")) return ErrorCode::kNotEmpty;
  if (state.starts_with("53")) return ErrorCode::kDiskFull;
  const bool is_locked = state == "40001" || state == "40P01" || state == "55P03" ||
                         state == "57014" || text.contains("Lock wait timeout") ||
                         text.contains("database is locked");
  return is_locked ? ErrorCode::kUnreachable : ErrorCode::kOverloaded;
}

}  // namespace

Error statement_error(const OdbcDiagnostics& diagnostics) {
  if (diagnostics.empty())
    return {ErrorCode::kConnectionLost, "the database reported an error without details"};
  Error error{ErrorCode::kOverloaded, "the database reported"};
  for (const OdbcDiagnostic& each : diagnostics) {
    error.message +=
        fmt::format("{} {}{}: {}", &each == diagnostics.data() ? "" : ";", each.state,
                    each.number > 0 ? fmt::format(" ({})", each.number) : "", each.text);
    if (error.code == ErrorCode::kOverloaded) error.code = general_code(each);
  }
  std::ranges::replace(error.message, '\n', ' ');
  if (const SqlServerCause* cause = sql_server_cause(diagnostics)) {
    error.code = cause->code;
    error.specific_remedy = cause->remedy;
  } else if (error.code == ErrorCode::kTimedOut) {
    error.specific_remedy =
        "Check the database and the network. If they are only slow, raise "
        "--metadata-store-query-timeout-ms.";
  }
  return error;
}

// The SQLSTATEs say little here: PostgreSQL's driver always reports 08001, and MariaDB's HY000.
Error connect_error(const OdbcDiagnostics& diagnostics) {
  Error error = statement_error(diagnostics);
  const auto says = [&](std::string_view text) { return error.message.contains(text); };
  if (sql_server_cause(diagnostics) != nullptr) {
    if (error.code != ErrorCode::kUnauthorized) error.code = ErrorCode::kUnreachable;
  } else if (error.code == ErrorCode::kUnauthorized || says("authentication failed") ||
             says("Access denied") || says("no password supplied") || says("Login failed")) {
    error.code = ErrorCode::kUnauthorized;
    error.specific_remedy = kCheckLogin;
  } else if (!diagnostics.empty() &&
             (diagnostics.front().text.starts_with("[unixODBC][Driver Manager]") ||
              diagnostics.front().state.starts_with("IM00"))) {
    error.code = ErrorCode::kBadArgument;
    error.specific_remedy =
        "Install the database's ODBC driver, and specify its name with Driver=. "
        "odbcinst -q -d lists the installed drivers.";
  } else if ((says("does not exist") && !says("unavailable")) || says("Unknown database") ||
             says("no pg_hba.conf entry") || says("not permitted to log in") ||
             says("certificate")) {
    error.code = ErrorCode::kBadArgument;
    error.specific_remedy =
        "Check the connection string, and that the database accepts this user from this host.";
  } else {
    error.code = ErrorCode::kUnreachable;
    error.specific_remedy.clear();
  }
  return error;
}

}  // namespace andyx::server
