// Finds values in JSON text without converting them, so that numbers keep their exact digits. The
// text must be valid JSON; otherwise the result is an unspecified part of it. Any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace andyx::tools {

// Returns the text of the first value in `json`, after any white space and colon.
std::string_view first_json_value(std::string_view json);

// Returns the text of the last member called `name`, or nothing if there is none or if `object` is
// not an object.
std::optional<std::string_view> find_json_member(std::string_view object, std::string_view name);

// Returns the content of a string literal, given with its quotes.
std::string decode_json_string(std::string_view literal);

}  // namespace andyx::tools
