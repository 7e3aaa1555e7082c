#include "protocol/base/escaped_text.h"

#include "protocol/text/encodings.h"

namespace andyx {
namespace {

enum class EscapeMode { kField, kLines, kJson };

bool is_control_character(char32_t code) {
  return code < 0x20 || (code >= 0x7F && code <= 0x9F) || code == 0x061C || code == 0x200E ||
         code == 0x200F || (code >= 0x2028 && code <= 0x202E) || (code >= 0x2066 && code <= 0x2069);
}

std::string control_escape(char32_t code) {
  if (code == '\n') return "\\n";
  if (code == '\r') return "\\r";
  if (code == '\t') return "\\t";
  return "\\u" + to_hex(code, 4);
}

std::string escape_text(std::string_view text, EscapeMode mode) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const char* const start = text.data();
    const auto code = take_code_point(text);
    const bool is_layout = mode == EscapeMode::kLines && (*start == '\n' || *start == '\t');
    if (!code) {
      out += mode == EscapeMode::kJson ? "\\ufffd" : "\\x" + to_hex(text.substr(0, 1));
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

std::string escape_field(std::string_view text) { return escape_text(text, EscapeMode::kField); }

std::string escape_lines(std::string_view text) { return escape_text(text, EscapeMode::kLines); }

std::string escape_json_line(std::string_view json) { return escape_text(json, EscapeMode::kJson); }

}  // namespace andyx
