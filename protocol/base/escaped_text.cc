#include "protocol/base/escaped_text.h"

namespace andyx {
namespace {

enum class EscapeMode { kField, kLines, kJson };

bool is_control_character(char32_t code) {
  return code < 0x20 || (code >= 0x7F && code <= 0x9F) || code == 0x061C || code == 0x200E ||
         code == 0x200F || (code >= 0x2028 && code <= 0x202E) || (code >= 0x2066 && code <= 0x2069);
}

std::string hex_escape(std::string prefix, char32_t value, int digits) {
  while (digits-- > 0) prefix += "0123456789abcdef"[(value >> (4 * digits)) & 15];
  return prefix;
}

std::string control_escape(char32_t code) {
  if (code == '\n') return "\\n";
  if (code == '\r') return "\\r";
  if (code == '\t') return "\\t";
  return hex_escape("\\u", code, 4);
}

std::string escape_text(std::string_view text, EscapeMode mode) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const char* const start = text.data();
    const auto code = take_code_point(text);
    const bool is_layout = mode == EscapeMode::kLines && (*start == '\n' || *start == '\t');
    if (!code) {
      out += mode == EscapeMode::kJson ? "\\ufffd"
                                       : hex_escape("\\x", static_cast<unsigned char>(*start), 2);
      text.remove_prefix(1);
    } else if (is_control_character(*code) && !is_layout) {
      out += control_escape(*code);
    } else {
      out.append(start, static_cast<std::size_t>(text.data() - start));
    }
  }
  return out;
}

}  // namespace

std::optional<char32_t> take_code_point(std::string_view& text) {
  const auto byte = [&text](std::size_t i) -> char32_t {
    return static_cast<unsigned char>(text[i]);
  };
  const char32_t lead = byte(0);
  const std::size_t size = lead < 0x80 ? 1 : lead < 0xE0 ? 2 : lead < 0xF0 ? 3 : 4;
  if ((lead & 0xC0) == 0x80 || lead > 0xF4 || text.size() < size) return std::nullopt;
  char32_t code = size == 1 ? lead : lead & (0x7FU >> size);
  for (std::size_t i = 1; i < size; ++i) {
    if ((byte(i) & 0xC0) != 0x80) return std::nullopt;
    code = (code << 6) | (byte(i) & 0x3F);
  }
  const std::size_t shortest = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
  if (size != shortest || code > 0x10FFFF || (code >= 0xD800 && code <= 0xDFFF))
    return std::nullopt;
  text.remove_prefix(size);
  return code;
}

std::string escape_field(std::string_view text) { return escape_text(text, EscapeMode::kField); }

std::string escape_lines(std::string_view text) { return escape_text(text, EscapeMode::kLines); }

std::string escape_json_line(std::string_view json) { return escape_text(json, EscapeMode::kJson); }

}  // namespace andyx
