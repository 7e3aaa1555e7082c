// Translates the diagnostics of an ODBC driver into errors. Pure functions, for any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/base/error.h"

namespace andyx::server {

struct OdbcDiagnostic {
  std::string state;        // the SQLSTATE
  std::int32_t number = 0;  // the database's own
  std::string text;
};
using OdbcDiagnostics = std::vector<OdbcDiagnostic>;

// Returns the error of a statement:
//   kUnreachable                  It was rejected for a reason that passes, such as a lock.
//   kDiskFull, kUnauthorized,
//   kBadArgument, kNotEmpty       It was rejected. kNotEmpty means that a key is taken.
//   kTimedOut, kConnectionLost    Its outcome is unknown, and the connection is of no further use.
//   kOverloaded                   The cause is not known.
Error statement_error(const OdbcDiagnostics& diagnostics);

// Returns kUnreachable if the cause can pass, and kUnauthorized or kBadArgument if it needs an
// operator.
Error connect_error(const OdbcDiagnostics& diagnostics);

}  // namespace andyx::server
