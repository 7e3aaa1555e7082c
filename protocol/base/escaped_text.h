// Makes text that users have chosen safe to show in a terminal or a log. Pure; any thread.
//
// A control character is one that can act on a terminal, break a line or reorder the text around
// it: C0, DEL, C1, the line and paragraph separators, and Unicode's bidirectional controls. It is
// written as in JSON, such as \n or \u001b. A byte that is not part of valid UTF-8 is written like
// \xff. Backslashes are left alone, so escaping twice gives the same result as escaping once.
#pragma once

#include <string>
#include <string_view>

#include "protocol/text/utf8.h"

namespace andyx {

// Escapes a value that must stay in its line and column.
std::string escape_field(std::string_view text);

// Escapes text whose line feeds and tabs are its layout, and keeps those.
std::string escape_lines(std::string_view text);

// Escapes one line of JSON without changing its value. Invalid bytes become U+FFFD.
std::string escape_json_line(std::string_view json);

}  // namespace andyx
