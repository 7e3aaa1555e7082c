// Parses JSON from a client as a stream of events. It stops at the first error, and its memory use
// does not depend on the size or the shape of the text. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "protocol/base/error.h"

namespace andyx::server::http {

// A valid string literal without its quotes. It is a view of the text that is being parsed.
struct JsonString {
  std::string_view literal{};

  // Appends the value with its escapes decoded, which is never longer than the literal.
  void append_to(std::string& out) const;
  std::string text() const;
};

struct JsonEvent {
  enum class Kind : std::uint8_t { kObject, kArray, kEnd, kName, kString, kNull, kOther };

  Kind kind{};
  std::size_t depth = 0;  // the number of enclosing objects and arrays
  JsonString string{};    // for kName and kString
};
using JsonHandler = std::function<Status(const JsonEvent&)>;

enum class JsonFormat : std::uint8_t { kOneValue, kValuePerLine };

// Passes the events of `body` to `handler`. Returns the handler's first error, or kBadArgument with
// the line and column if the body is not valid JSON, is nested too deeply, or has an overlong name
// or number.
Status parse_json(std::string_view body, JsonFormat format, const JsonHandler& handler);

}  // namespace andyx::server::http
