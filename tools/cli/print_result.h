// How a command that asks once shows its answer.
#pragma once

#include <unistd.h>

#include <cstdio>
#include <string>

#include "tools/cli/session.h"
#include "tools/common/output.h"

namespace andyx::cli {

inline Outcome print(std::string text) {
  tools::Output output(STDOUT_FILENO);
  output.buffer() = std::move(text);
  if (Status flushed = output.flush(); !flushed) return std::unexpected(flushed.error());
  return tools::kDone;
}

// Prints a remark on standard error, so that the output that scripts read does not change.
inline void print_note(const std::string& text) {
  std::fprintf(stderr, "andyx-cli: note: %s\n", text.c_str());
}

// Prints what came, as JSON or as a table; or hands the error on.
template <typename Value>
Outcome show(const Session& session, const Result<Value>& value, std::string (*json)(const Value&),
             std::string (*table)(const Value&)) {
  if (!value) return std::unexpected(value.error());
  return print(session.json() ? json(*value) : table(*value));
}

// The same for a table that has more columns when it is wide.
template <typename Value>
Outcome show(const Session& session, const Result<Value>& value, std::string (*json)(const Value&),
             std::string (*table)(const Value&, bool wide)) {
  if (!value) return std::unexpected(value.error());
  return print(session.json() ? json(*value) : table(*value, session.options.wide));
}

}  // namespace andyx::cli
