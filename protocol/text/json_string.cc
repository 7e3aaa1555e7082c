#include "protocol/text/json_string.h"

#include <array>

#include "protocol/text/encodings.h"
#include "protocol/text/utf8.h"

namespace andyx {
namespace {

// Appends the character at the start of `text`, which is not printable ASCII, and removes it.
void move_special_character(std::string& out, std::string_view& text, JsonStyle style) {
  const std::string_view before = text;
  const auto code = take_code_point(text);
  if (!code) {
    text.remove_prefix(1);
    if (style == JsonStyle::kLog)
      out += before.front();
    else
      out += style == JsonStyle::kSchema ? "\\ufffd" : "\xEF\xBF\xBD";
  } else if (*code >= (style == JsonStyle::kSchema ? 0xA0U : 0x20U)) {
    out.append(before.data(), before.size() - text.size());
  } else if (*code == '\n' && style != JsonStyle::kLog) {
    out += "\\n";
  } else if ((*code == '\r' || *code == '\t') && style == JsonStyle::kMessage) {
    out += *code == '\r' ? "\\r" : "\\t";
  } else {
    out.append("\\u").append(to_hex(*code, 4));
  }
}

// Moves the bytes at the start of `text` that need no escape other than \" and \\ to `out`, but at
// most one piece. Returns whether another byte stopped it. Appending each byte would be slow.
bool move_plain_bytes(std::string& out, std::string_view& text, bool is_valid_utf8) {
  constexpr std::size_t kPieceBytes = 128;
  constexpr unsigned char kLeadOfC1 = 0xC2;
  std::array<char, 2 * kPieceBytes> piece;
  const std::string_view source = text.substr(0, kPieceBytes);
  std::size_t taken = 0, size = 0;
  for (const char c : source) {
    const auto byte = static_cast<unsigned char>(c);
    if ((byte < ' ' || byte > '~') && (!is_valid_utf8 || byte < 0x80 || byte == kLeadOfC1)) break;
    if (c == '"' || c == '\\') piece[size++] = '\\';
    piece[size++] = c;
    ++taken;
  }
  out.append(piece.data(), size);
  text.remove_prefix(taken);
  return taken < source.size();
}

}  // namespace

void append_json_string(std::string& out, std::string_view text, JsonStyle style) {
  const bool is_valid = is_utf8(text);
  out += '"';
  while (!text.empty()) {
    if (move_plain_bytes(out, text, is_valid)) move_special_character(out, text, style);
  }
  out += '"';
}

std::optional<char32_t> take_utf16(std::string_view& text) {
  const auto high = take_hex(text, 4);
  if (!high || (*high & 0xFC00) != 0xD800 || !text.starts_with("\\u")) return high;
  std::string_view rest = text.substr(2);
  const std::uint32_t low = take_hex(rest, 4).value_or(0);
  if ((low & 0xFC00) != 0xDC00) return high;
  text = rest;
  return 0x10000 + ((*high & 0x3FF) << 10) + (low & 0x3FF);
}

std::optional<char32_t> take_json_escape(std::string_view& text) {
  if (text.size() < 2) return std::nullopt;
  constexpr std::string_view kLetters = "\"n\\/trbf", kMeanings = "\"\n\\/\t\r\b\f";
  std::string_view rest = text.substr(2);
  for (std::size_t i = 0; i < kLetters.size(); ++i) {
    if (text[1] != kLetters[i]) continue;
    text = rest;
    return kMeanings[i];
  }
  const auto code = text[1] == 'u' ? take_utf16(rest) : std::nullopt;
  if (code) text = rest;
  return code;
}

void append_json_unescaped(std::string& out, std::string_view text) {
  for (std::size_t at = text.find('\\'); at != std::string_view::npos; at = text.find('\\')) {
    out += text.substr(0, at);
    text.remove_prefix(at);
    const auto code = take_json_escape(text);
    if (!code) text.remove_prefix(1);
    append_code_point(out, code.value_or('\\'));
  }
  out += text;
}

}  // namespace andyx
