#include "clients/text/json_members.h"

#include <algorithm>
#include <nlohmann/json.hpp>

namespace andyx::tools {
namespace {

// Returns the index of the quote that closes the string that opens at `at`.
std::size_t closing_quote_of(std::string_view json, std::size_t at) {
  ++at;
  while (at < json.size() && json[at] != '"') at += json[at] == '\\' ? 2 : 1;
  return at;
}

// Removes the next name or value, and the punctuation before it, from `rest`.
std::string_view take_json_value(std::string_view& rest) {
  rest.remove_prefix(std::min(rest.find_first_not_of(" \t\r\n:,"), rest.size()));
  std::size_t size = 0;
  if (rest.starts_with('"') || rest.starts_with('{') || rest.starts_with('[')) {
    for (std::size_t depth = 0; size < rest.size() && (size == 0 || depth > 0); ++size) {
      const char c = rest[size];
      if (c == '"') size = closing_quote_of(rest, size);
      if (c == '{' || c == '[') ++depth;
      if (c == '}' || c == ']') --depth;
    }
  } else {
    size = rest.find_first_of(" \t\r\n,]}");
  }
  const std::string_view value = rest.substr(0, size);
  rest.remove_prefix(value.size());
  return value;
}

}  // namespace

std::string_view first_json_value(std::string_view json) { return take_json_value(json); }

std::optional<std::string_view> find_json_member(std::string_view object, std::string_view name) {
  const std::size_t brace = object.find_first_not_of(" \t\r\n\xEF\xBB\xBF");
  if (brace == std::string_view::npos || object[brace] != '{') return std::nullopt;
  object.remove_prefix(brace + 1);
  std::optional<std::string_view> found;
  while (true) {
    const std::string_view literal = take_json_value(object);
    if (!literal.starts_with('"')) return found;
    const std::string_view value = take_json_value(object);
    if (decode_json_string(literal) == name) found = value;
  }
}

std::string decode_json_string(std::string_view literal) {
  if (!literal.contains('\\')) return std::string(literal.substr(1, literal.size() - 2));
  const auto value = nlohmann::json::parse(literal, nullptr, false);
  return value.is_string() ? value.get<std::string>() : std::string();
}

}  // namespace andyx::tools
