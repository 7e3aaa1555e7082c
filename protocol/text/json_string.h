// Escapes and unescapes the strings of JSON. Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace andyx {

// The styles spell the same value in different ways, and each spelling has been released.
enum class JsonStyle : std::uint8_t {
  // Writes \n, \r and \t, and replaces invalid UTF-8 with the character U+FFFD.
  kMessage,
  // Writes \n, also escapes DEL and C1, and replaces invalid UTF-8 with \ufffd. The registry stores
  // and compares schemas in this spelling.
  kSchema,
  // Writes only \u00XX, and keeps invalid UTF-8, which the log escapes later with its whole line.
  kLog,
};

// Appends `text` as a JSON string, with its quotes.
void append_json_string(std::string& out, std::string_view text,
                        JsonStyle style = JsonStyle::kMessage);

// Removes the four digits that follow \u from `text` and returns their value, if it starts with
// them. Joins a surrogate pair, but can also return half of one.
std::optional<char32_t> take_utf16(std::string_view& text);

// Removes the escape from `text`, which starts with a backslash, and returns what it stands for.
// Returns nothing and leaves `text` unchanged if the escape is invalid.
std::optional<char32_t> take_json_escape(std::string_view& text);

// Appends `text` with its escapes decoded, which never makes it longer. Keeps invalid escapes.
void append_json_unescaped(std::string& out, std::string_view text);

// Does the same, but returns `text` itself if it has no backslash, or else a view of `scratch`.
inline std::string_view json_unescape(std::string_view text, std::string& scratch) {
  if (!text.contains('\\')) return text;
  scratch.clear();
  append_json_unescaped(scratch, text);
  return scratch;
}

}  // namespace andyx
