#include "protocol/text/json_path.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstring>

#include "protocol/text/json_string.h"

namespace andyx {
namespace {

// The compiler uses the vector instructions of each platform for operations on a block.
using JsonBlock = unsigned char __attribute__((vector_size(16)));

JsonBlock json_block_at(std::string_view text, std::size_t index) {
  JsonBlock block;
  std::memcpy(&block, &text[index], sizeof block);
  return block;
}

bool is_any(auto comparison) {
  const auto [low, high] = std::bit_cast<std::array<std::uint64_t, 2>>(comparison);
  return (low | high) != 0;
}

// Skips `mark` and the white space around it. Returns an empty text if something else comes first.
std::string_view after_json_mark(std::string_view text, char mark) {
  text = after_json_space(text);
  return text.starts_with(mark) ? after_json_space(text.substr(1)) : std::string_view();
}

// The following three functions return the size of the value at the start of `text`, or 0 if it is
// incomplete.

std::size_t json_string_size(std::string_view text) {
  for (std::size_t at = text.find('"', 1); at != std::string_view::npos;
       at = text.find('"', at + 1)) {
    std::size_t backslashes = 0;
    while (text[at - 1 - backslashes] == '\\') ++backslashes;
    if (backslashes % 2 == 0) return at + 1;
  }
  return 0;
}

std::size_t json_container_size(std::string_view text) {
  std::size_t depth = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '"') {
      const std::size_t size = json_string_size(text.substr(at));
      if (size == 0) return 0;
      at += size - 1;
    } else if (c == '{' || c == '[') {
      ++depth;
    } else if ((c == '}' || c == ']') && --depth == 0) {
      return at + 1;
    }
  }
  return 0;
}

// A number at the very end of the text may have lost digits, so it counts as incomplete.
std::size_t json_scalar_size(std::string_view text) {
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == ',' || c == '}' || c == ']' || is_json_space(c)) return at;
  }
  return 0;
}

// Returns false only if no \u escape that starts in the first block of `text` stands for a
// character of `name`, which is ASCII.
bool may_escape_part_of(std::string_view text, std::string_view name) {
  for (std::size_t at = 0; at < sizeof(JsonBlock); ++at) {
    if (text[at] != '\\') continue;
    std::string_view rest = text.substr(at);
    if (!rest.starts_with("\\u00")) continue;
    const char32_t code = take_json_escape(rest).value_or(0);
    if (code < 0x80 && name.contains(static_cast<char>(code))) return true;
  }
  return false;
}

// Returns false only if `text` has no string whose value is `name`. It is several times faster than
// skipping members. It stops at the first possible match, so that calling it for each element of an
// array takes linear time in total.
bool may_have_json_name(std::string_view text, std::string_view name) {
  const std::size_t span = name.size() + 1 + sizeof(JsonBlock);
  if (name.empty() || text.size() < span) return true;
  bool is_ascii = true;
  for (const char c : name) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\' || c == '/' || byte < ' ') return true;  // These have other escapes.
    is_ascii = is_ascii && byte < 0x80;
  }
  const unsigned char first = name.front(), last = name.back();
  const std::size_t final_block = text.size() - span;
  for (std::size_t at = 0;; at = std::min(at + sizeof(JsonBlock), final_block)) {
    const JsonBlock start = json_block_at(text, at), second = json_block_at(text, at + 1);
    const auto escapes = (start == '\\') & (second == 'u');
    const auto names = (start == '"') & (second == first) &
                       (json_block_at(text, at + name.size()) == last) &
                       (json_block_at(text, at + name.size() + 1) == '"');
    if (is_any(escapes | names)) [[unlikely]] {
      if (is_any(names) || !is_ascii || may_escape_part_of(text.substr(at), name)) return true;
    }
    if (at == final_block) return text.substr(at + sizeof(JsonBlock)).contains('\\');
  }
}

}  // namespace

std::string_view after_json_space(std::string_view text) {
  while (!text.empty() && is_json_space(text.front())) text.remove_prefix(1);
  return text;
}

std::string_view json_root(std::string_view document) {
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  if (document.starts_with(kByteOrderMark)) document.remove_prefix(kByteOrderMark.size());
  return after_json_space(document);
}

std::string_view json_value(std::string_view position) {
  if (position.empty()) return {};
  const char first = position.front();
  if (first == '"') return position.substr(0, json_string_size(position));
  if (first == '{' || first == '[') return position.substr(0, json_container_size(position));
  return position.substr(0, json_scalar_size(position));
}

std::string_view json_member(std::string_view position, std::string_view name,
                             std::string& scratch) {
  std::string_view found, rest = after_json_mark(position, '{');
  while (rest.starts_with('"')) {
    const std::size_t size = json_string_size(rest);
    if (size == 0) break;
    const std::string_view literal = rest.substr(1, size - 2);
    rest = after_json_mark(rest.substr(size), ':');
    // Most names differ in their first character, which saves the search for escapes.
    const bool may_be_equal =
        literal.empty() || literal.front() == '\\' || name.starts_with(literal.front());
    if (may_be_equal && json_unescape(literal, scratch) == name) {
      if (!may_have_json_name(rest, name)) return rest;
      found = rest;
    }
    rest = json_next_element(rest);
  }
  return found;
}

std::string_view json_member_value(std::string_view document, std::string_view name) {
  std::string scratch;
  return json_value(json_member(json_root(document), name, scratch));
}

std::string_view json_after_name(std::string_view text) {
  return text.starts_with('"') ? after_json_mark(text.substr(1), ':') : std::string_view();
}

std::string_view json_first_element(std::string_view position) {
  const std::string_view first = after_json_mark(position, '[');
  return first.starts_with(']') ? std::string_view() : first;
}

std::string_view json_next_element(std::string_view position) {
  const std::size_t size = json_value(position).size();
  return size == 0 ? std::string_view() : after_json_mark(position.substr(size), ',');
}

}  // namespace andyx
