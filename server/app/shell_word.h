// Quotes the arguments of a command that an operator pastes into a shell. Pure functions.
#pragma once

#include <algorithm>
#include <cctype>
#include <string>
#include <string_view>

namespace andyx::server {

inline std::string shell_quoted(const std::string& argument) {
  std::string text = "'";
  for (const char c : argument) text += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return text + "'";
}

// Adds quotes only if they are necessary.
inline std::string shell_word(const std::string& argument) {
  const bool is_plain = std::ranges::all_of(argument, [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("/.,:+-_@").contains(c);
  });
  return is_plain && !argument.empty() ? argument : shell_quoted(argument);
}

}  // namespace andyx::server
