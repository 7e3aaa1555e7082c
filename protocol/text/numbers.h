// Reads decimal numbers from text. Like std::from_chars, these accept no white space and no plus
// sign, and do not depend on the locale. Pure; any thread.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace andyx {

// Returns nothing unless all of `text` is a number that the type can hold.
template <typename Number>
std::optional<Number> parse_number(std::string_view text) {
  Number number{};
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  if (error != std::errc{} || end != text.end()) return std::nullopt;
  return number;
}

// Returns the number at the start of `text`, or 0 if there is none that the type can hold.
template <typename Number>
Number leading_number(std::string_view text) {
  Number number{};
  std::from_chars(text.begin(), text.end(), number);
  return number;
}

}  // namespace andyx
