// How a command that asks once shows its answer.
#pragma once

#include <unistd.h>

#include <cstdio>
#include <string>
#include <string_view>

#include "clients/text/show_text.h"
#include "protocol/base/escaped_text.h"
#include "tools/cli/session.h"
#include "tools/common/output.h"

namespace andyx::cli {

// Prints a result with its control characters escaped, which does not change the value of JSON.
inline Outcome print(std::string_view text) {
  tools::Output output(STDOUT_FILENO);
  output.buffer() = escape_lines(text);
  if (Status flushed = output.flush(); !flushed) return std::unexpected(flushed.error());
  return tools::kDone;
}

// Prints a remark on standard error, so that the output that scripts read does not change.
inline void print_note(const std::string& text) {
  std::fprintf(stderr, "andyx-cli: note: %s\n", escape_field(text).c_str());
}

// Prints what came, as JSON or as a table; or hands the error on.
template <typename Value>
Outcome show(const Session& session, const Result<Value>& value, Json (*json)(const Value&),
             std::string (*table)(const Value&)) {
  if (!value) return std::unexpected(value.error());
  return print(session.json() ? json_line(json(*value)) : table(*value));
}

// The same for a table that has more columns when it is wide.
template <typename Value>
Outcome show(const Session& session, const Result<Value>& value, Json (*json)(const Value&),
             std::string (*table)(const Value&, bool wide)) {
  if (!value) return std::unexpected(value.error());
  return print(session.json() ? json_line(json(*value)) : table(*value, session.options.wide));
}

}  // namespace andyx::cli
