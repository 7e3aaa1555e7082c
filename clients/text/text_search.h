// Substring search and case folding for message filters. Any bytes are valid input. Any thread.
#pragma once

#include <string>
#include <string_view>

namespace andyx::tools {

// Returns whether `part` occurs in `text`. It takes linear time.
bool contains_bytes(std::string_view text, std::string_view part);

// Converts the letters of UTF-8 text to lower case, keeps all other bytes, and returns a view of
// `scratch`. If the system lacks the locale C.UTF-8, it converts only ASCII letters.
std::string_view fold_case(std::string_view text, std::string& scratch);

}  // namespace andyx::tools
