#include "tools/cli/message_options.h"

#include <charconv>

#include "tools/cli/consume_options.h"
#include "tools/cli/produce_options.h"
#include "tools/cli/read_options.h"

namespace andyx::cli {

void add_message_commands(CLI::App& app, MessageValues& values, Chosen& chosen) {
  add_produce(app, values.produce, chosen);
  add_read(app, values.read, chosen);
  add_consume(app, values.consume, chosen);
}

Result<std::string> unescape_separator(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    if (text.front() != '\\') {
      out += text.front();
      text.remove_prefix(1);
      continue;
    }
    const char kind = text.size() > 1 ? text[1] : '\0';
    std::size_t used = 2;
    unsigned code = 0;
    if (kind == 't') {
      code = '\t';
    } else if (kind == 'n') {
      code = '\n';
    } else if (kind == 'r') {
      code = '\r';
    } else if (kind == '\\') {
      code = '\\';
    } else if (kind == '0') {
      code = 0;
    } else if (kind == 'x' && text.size() >= 4 &&
               std::from_chars(text.data() + 2, text.data() + 4, code, 16).ptr == text.data() + 4) {
      used = 4;
    } else {
      return fail(ErrorCode::kBadArgument,
                  "a backslash must start one of \\t \\n \\r \\0 \\\\ \\xHH");
    }
    out += static_cast<char>(code);
    text.remove_prefix(used);
  }
  if (out.empty()) return fail(ErrorCode::kBadArgument, "the separator must not be empty");
  return out;
}

}  // namespace andyx::cli
