// Parses JSON from a client as a stream of events. It stops at the first error, and its memory use
// does not depend on the size or the shape of the text. Any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "protocol/base/error.h"
#include "protocol/text/json_reader.h"

namespace andyx::server::http {

using JsonHandler = std::function<Status(const JsonEvent&)>;

enum class JsonFormat : std::uint8_t { kOneValue, kValuePerLine };

// Passes the events of `body` to `handler`. Returns the handler's first error, or kBadArgument with
// the line and column if the body is not valid JSON, is nested too deeply, or has an overlong name
// or number.
Status parse_json(std::string_view body, JsonFormat format, const JsonHandler& handler);

}  // namespace andyx::server::http
