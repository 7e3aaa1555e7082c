// Reads and writes JSON for the schema formats. Any thread.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>
#include "protocol/base/error.h"
#include "protocol/text/json_string.h"

namespace andyx::formats {

// It keeps the order of members, so finding one by name takes linear time.
using Json = nlohmann::ordered_json;

// Parses in about linear time. If a name repeats, its last value counts. Returns kBadArgument if
// the text is invalid, or if it nests more than `max_depth` arrays and objects.
Result<Json> parse_json(std::string_view text, std::size_t max_depth);

// Appends a JSON string. It escapes all control characters, and replaces invalid UTF-8.
inline void append_schema_string(std::string& out, std::string_view text) {
  append_json_string(out, text, JsonStyle::kSchema);
}

}  // namespace andyx::formats
