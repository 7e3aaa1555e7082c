// Locates values in JSON text without building a document. The values on the way are skipped, not
// validated. Any bytes are safe as input, and the results are views of them. Any thread.
//
// A search does this for millions of messages per second. nlohmann-json allocates for each message,
// RapidJSON decodes every value on the way, and simdjson needs a padded buffer and indexes the
// whole message first.
//
// If an object repeats a name, the last member counts, as it does for the users of json_reader.h.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace andyx {

constexpr bool is_json_space(char c) { return c == ' ' || c == '\n' || c == '\t' || c == '\r'; }

std::string_view after_json_space(std::string_view text);

// In this file, a "position" is the text from the first character of a value to the end of the
// document. It is empty if the value does not exist.

// Returns the position of the outermost value, after a byte order mark and white space.
std::string_view json_root(std::string_view document);

// Returns the text of the value at `position`, or an empty text if the value is incomplete.
std::string_view json_value(std::string_view position);

// Returns the position of the last member with this name, if `position` is that of an object.
// Overwrites `scratch`.
std::string_view json_member(std::string_view position, std::string_view name,
                             std::string& scratch);

// Returns the text of that member of the outermost object, or an empty text if there is none.
std::string_view json_member_value(std::string_view document, std::string_view name);

// Returns the position of a member's value, if `text` starts with the closing quote of its name.
std::string_view json_after_name(std::string_view text);

// Returns the position of the first element, if `position` is that of an array.
std::string_view json_first_element(std::string_view position);
// Returns the position of the element that follows the one at `position`.
std::string_view json_next_element(std::string_view position);

}  // namespace andyx
