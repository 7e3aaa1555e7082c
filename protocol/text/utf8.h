// Reads, checks and writes UTF-8 as RFC 3629 defines it: without overlong forms and surrogates, and
// up to U+10FFFF. Pure; any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace andyx {

// Removes the first character from non-empty `text` and returns it, or nothing if it is not UTF-8.
std::optional<char32_t> take_code_point(std::string_view& text);

bool is_utf8(std::string_view bytes);

void append_code_point(std::string& out, char32_t code);

constexpr bool is_surrogate(char32_t code) { return code >= 0xD800 && code <= 0xDFFF; }

}  // namespace andyx
