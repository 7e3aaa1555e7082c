#include "tools/cli/produce_jsonl.h"

#include <algorithm>

#include "protocol/base/limits.h"
#include "protocol/text/json_path.h"
#include "protocol/text/json_reader.h"
#include "protocol/text/json_string.h"
#include "protocol/text/utf8.h"

namespace andyx::cli {
namespace {

bool is_space_in_json(int c) { return is_json_space(static_cast<char>(c)); }

// Tracks whether a position in JSON text is inside a string.
class StringTracker {
 public:
  // Returns true if `c` is part of a string, including its quotes.
  bool add(int c) {
    const bool was_open = open_;
    if (c == '"' && !escaped_) open_ = !open_;
    escaped_ = open_ && c == '\\' && !escaped_;
    return was_open || open_;
  }

 private:
  bool open_ = false, escaped_ = false;
};

void remove_json_space(std::string& json) {
  StringTracker strings;
  std::size_t size = 0;
  for (const char c : json) {
    if (strings.add(c) || !is_space_in_json(c)) json[size++] = c;
  }
  json.resize(size);
}

// Looks up a dotted path, and returns an empty text if it is missing. A name that itself contains
// dots takes precedence.
std::string_view find_key_field(std::string_view object, std::string_view path) {
  std::string_view value = json_member_value(object, path);
  for (std::size_t dot = path.find('.'); value.empty() && dot != std::string_view::npos;
       dot = path.find('.', dot + 1)) {
    const std::string_view inner = json_member_value(object, path.substr(0, dot));
    if (!inner.empty()) value = find_key_field(inner, path.substr(dot + 1));
  }
  return value;
}

Status check_json_syntax(const FileRecord& record) {
  const std::string& json = record.payload;
  const auto error = find_json_error(json);
  if (!error) return {};
  if (!is_utf8(json)) return encoding_error(record.line);
  const auto at = std::min(static_cast<std::size_t>(error->at - json.data()) + 1, json.size());
  std::size_t from = at - std::min<std::size_t>(at, 20);
  while (from > 0 && (json[from] & 0xC0) == 0x80) --from;
  const auto lines = std::ranges::count(std::string_view(json).substr(0, at - 1), '\n');
  const std::string why =
      error->why +
      (lines > 0 ? " on line " + std::to_string(record.line + static_cast<std::uint64_t>(lines))
                 : "") +
      " at the end of " + excerpt(json.substr(from, at - from));
  return line_error(record.line, "the object is incomplete or not valid JSON: " + why,
                    "Correct it, or leave it out with --skip-lines. JSON requires double quotes, "
                    "and does not allow comments, NaN or a comma after the last item.");
}

class JsonlRecords {
 public:
  JsonlRecords(TextInput input, const Produce& command)
      : input_(std::move(input)), command_(command) {}

  Result<bool> operator()(FileRecord& record) {
    Result<bool> more = find_object();
    if (!more || !*more) return more;
    record.line = input_.line();
    Status read = read_object(record);
    if (read) read = check_json_syntax(record);
    if (read && input_.line() != record.line) remove_json_space(record.payload);
    if (read) read = copy_field(record, command_.key_field, "key", "--key-field", record.key);
    if (read)
      read = copy_field(record, command_.message_id_field, "message id", "--message-id-field",
                        record.message_id);
    if (!read) return std::unexpected(read.error());
    return true;
  }

 private:
  enum class State : std::uint8_t { kStart, kObjects, kInArray, kAfterArray };

  int peek_token() {
    while (true) {
      input_.skip_to_content();
      if (!is_space_in_json(input_.peek())) return input_.peek();
      input_.get();
    }
  }

  bool take_token(char token) { return peek_token() == token && input_.get() == token; }

  // Advances to the opening brace of the next object, and returns false at the end.
  Result<bool> find_object() {
    if (state_ == State::kStart) {
      state_ = take_token('[') ? State::kInArray : State::kObjects;
    } else if (state_ == State::kInArray) {
      take_token(',');
    }
    if (state_ == State::kInArray && take_token(']')) state_ = State::kAfterArray;
    const int c = peek_token();
    if (c == '{' && state_ != State::kAfterArray) return true;
    if (c == TextInput::kEnd) {
      if (!input_.status()) return std::unexpected(input_.status().error());
      if (state_ != State::kInArray) return false;
      return line_error(input_.line(), "the input ends before its JSON array is closed",
                        "Check that the file is complete.");
    }
    std::string text;
    while (text.size() < 64 && input_.peek() >= ' ') text += static_cast<char>(input_.get());
    const std::string found = excerpt(text.empty() ? input_.look_ahead(1) : text);
    return line_error(
        input_.line(),
        (state_ == State::kAfterArray ? "expected nothing after the JSON array, but found "
                                      : "expected a JSON object, but found ") +
            found,
        "Remove this text, or leave out the line with --skip-lines. For a table, use "
        "--input csv. To send any lines unchanged, use --input lines.");
  }

  // Reads up to the matching brace. It stops earlier where the object cannot be valid, so that a
  // truncated line does not swallow the rest of the file.
  Status read_object(FileRecord& record) {
    std::string& json = record.payload;
    json.clear();
    StringTracker strings;
    std::size_t depth = 0;
    int previous = '[';  // the last character that is not white space
    do {
      const int c = input_.get();
      if (c == TextInput::kEnd) return input_.status();
      if (json.size() == limits::kMaxMessageBytes) {
        return line_error(record.line,
                          "the object is longer than " + std::to_string(json.size()) + " bytes",
                          "If it contains a list of records, extract them: jq -c '.NAME[]' FILE");
      }
      json += static_cast<char>(c);
      if (strings.add(c)) {
        if (c < ' ') break;
      } else if (c == '{' || c == '[') {
        if (previous != ':' && previous != ',' && previous != '[') break;
        ++depth;
      } else if (c == '}' || c == ']') {
        --depth;
      }
      if (!is_space_in_json(c)) previous = c;
    } while (depth > 0);
    return {};
  }

  // Sets `to` to the field at `path`, if that is set. `what` and `option` are for errors.
  static Status copy_field(const FileRecord& record, const std::optional<std::string>& path,
                           const std::string& what, const std::string& option,
                           std::optional<std::string>& to) {
    if (!path) return {};
    const std::string_view value = find_key_field(record.payload, *path);
    if (value.empty() || value == "null" || value.starts_with('{') || value.starts_with('[')) {
      return line_error(
          record.line,
          "the " + what + " field " + excerpt(*path) + " is " +
              (!value.empty() ? excerpt(value) + ", not a string, number or boolean" : "missing"),
          "Check " + option +
              ", which can be a path such as customer.id, or leave out the line with --skip-lines.");
    }
    if (value == R"("")") {
      return line_error(record.line, "the " + what + " field " + excerpt(*path) + " is empty",
                        "Fill in the " + what + ", or leave out the line with --skip-lines.");
    }
    std::string scratch;
    to = value.starts_with('"') ? json_unescape(value.substr(1, value.size() - 2), scratch) : value;
    return {};
  }

  TextInput input_;
  const Produce& command_;
  State state_ = State::kStart;
};

}  // namespace

RecordReader jsonl_records(TextInput input, const Produce& command) {
  return JsonlRecords(std::move(input), command);
}

}  // namespace andyx::cli
