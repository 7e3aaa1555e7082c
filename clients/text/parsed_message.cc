#include "clients/text/parsed_message.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "clients/text/cluster_time.h"
#include "clients/text/time_text.h"
#include "protocol/base/key_limits.h"
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "protocol/text/encodings.h"
#include "protocol/text/json_path.h"

namespace andyx::cli {
namespace {

using ParsedJson = nlohmann::ordered_json;  // headers stay in their order

std::unexpected<Error> unfit_line(std::string message) {
  return fail(ErrorCode::kBadArgument, std::move(message));
}

// `text` or `base64` of a JSON value; what it stands for. Returns nothing for null.
Result<std::optional<std::string>> bytes_of(const ParsedJson& value, const std::string& name,
                                            bool base64) {
  if (value.is_null()) return std::nullopt;
  if (!value.is_string()) return unfit_line("\"" + name + "\" must be a string or null");
  if (!base64) return value.get<std::string>();
  auto bytes = from_base64(value.get_ref<const std::string&>());
  if (!bytes) return unfit_line("\"" + name + "\" is not valid base64");
  return std::move(*bytes);
}

// `name`, or `name_base64`; nothing if both are absent or null.
Result<std::optional<std::string>> find_bytes(const ParsedJson& object, const std::string& name) {
  for (const bool base64 : {false, true}) {
    const std::string full = base64 ? name + "_base64" : name;
    const auto found = object.find(full);
    if (found == object.end()) continue;
    auto bytes = bytes_of(*found, full, base64);
    if (!bytes || *bytes) return bytes;
  }
  return std::nullopt;
}

bool has_bytes(const ParsedJson& object, const std::string& name) {
  return object.contains(name) || object.contains(name + "_base64");
}

Status parse_header_list(const ParsedJson& list, ParsedMessage& message) {
  const auto is_header = [](const ParsedJson& entry) {
    return entry.contains("name") && entry.at("name").is_string() && has_bytes(entry, "value");
  };
  if (!list.is_array() || !std::all_of(list.begin(), list.end(), is_header)) {
    return unfit_line(
        R"("header_list" must be an array of objects with "name" and "value" or "value_base64")");
  }
  for (const ParsedJson& entry : list) {
    auto value = find_bytes(entry, "value");
    if (!value) return std::unexpected(value.error());
    message.headers.emplace_back(entry.at("name").get<std::string>(), std::move(*value));
  }
  return {};
}

Status find_headers(const ParsedJson& object, ParsedMessage& message) {
  if (object.contains("header_list")) return parse_header_list(object.at("header_list"), message);
  for (const bool base64 : {false, true}) {
    const std::string name = base64 ? "headers_base64" : "headers";
    const auto found = object.find(name);
    if (found == object.end()) continue;
    if (!found->is_object())
      return unfit_line("\"" + name + "\" must be an object that maps names to values");
    for (const auto& [header, value] : found->items()) {
      auto bytes = bytes_of(value, header, base64);
      if (!bytes) return std::unexpected(bytes.error());
      message.headers.emplace_back(header, std::move(*bytes));
    }
  }
  return {};
}

Result<TimeUs> find_time(const ParsedJson& object, const std::string& name) {
  const auto found = object.find(name);
  if (found == object.end()) return 0;
  if (!found->is_string())
    return unfit_line("\"" + name + "\" must be a string that contains a time");
  const auto parse = name == "time" ? tools::parse_message_time : tools::parse_time;
  auto time = parse(found->get_ref<const std::string&>(), tools::cluster_time_us());
  if (!time) time.error().message = "\"" + name + "\": " + time.error().message;
  return time;
}

// Without a due time, "cancelled" is a field of the application.
bool is_cancelled_message(const ParsedJson& object) {
  const auto mark = object.find("cancelled");
  return mark != object.end() && mark->is_boolean() && mark->get<bool>() &&
         object.contains("deliver_at");
}

// Many applications have events with a "payload" of their own, whose other fields would be lost.
std::string describe_lost_field(const ParsedJson& object) {
  constexpr auto kFields = std::to_array<std::string_view>(
      {"payload",         "payload_base64", "key",         "key_base64",  "headers",
       "headers_base64",  "header_list",    "time",        "deliver_at",  "ttl_ms",
       "topic",           "partition",      "offset",      "append_time", "redelivered",
       "first_delivered", "decode_error",   "decoded_key", "key_schema",  "key_decode_error"});
  // Kafka Connect's envelope also has a "schema", but only that of read --decode is redundant.
  const bool is_decoded = object.contains("decoded") && object.contains("schema");
  for (const auto& field : object.items()) {
    if (is_decoded && (field.key() == "decoded" || field.key() == "schema")) continue;
    if (field.key() == "cancelled" && is_cancelled_message(object)) continue;
    if (std::ranges::count(kFields, field.key()) == 0)
      return "the field " + ParsedJson(field.key()).dump();
  }
  return {};
}

// Replaces a payload that is an object, array, number or boolean with its exact text in `line`.
Status quote_payload(ParsedJson& object, std::string_view line) {
  const auto payload = object.find("payload");
  if (payload == object.end() || payload->is_string() || payload->is_null()) return {};
  if (const std::string lost = describe_lost_field(object); !lost.empty())
    return unfit_line(lost + R"( would be lost, because only "payload" is sent)");
  *payload = std::string(json_member_value(line, "payload"));
  return {};
}

Result<std::string> unescape_field(std::string_view text) {
  std::string out;
  while (true) {
    const std::size_t slash = text.find('\\');
    out += text.substr(0, slash);
    if (slash == std::string_view::npos) return out;
    text.remove_prefix(slash + 1);
    const char kind = text.empty() ? '\0' : text.front();
    if (kind == 't') {
      out += '\t';
    } else if (kind == 'n') {
      out += '\n';
    } else if (kind == 'r') {
      out += '\r';
    } else if (kind == '\\') {
      out += '\\';
    } else {
      return unfit_line(
          "a backslash must start one of \\t \\n \\r \\\\, or \\N for a missing key or a null payload");
    }
    text.remove_prefix(1);
  }
}

Result<ParsedMessage> message_of(const ParsedJson& object) {
  if (!object.is_object()) return unfit_line("not a JSON object");
  ParsedMessage message;
  auto payload = find_bytes(object, "payload");
  if (!payload) return std::unexpected(payload.error());
  if (!has_bytes(object, "payload")) {
    return unfit_line(R"(no "payload" or "payload_base64" field in the JSON object; )"
                      R"(the expected form is {"key":"optional","payload":"text"})");
  }
  message.payload = std::move(*payload);
  auto key = find_bytes(object, "key");
  if (!key) return std::unexpected(key.error());
  message.key = std::move(*key);
  if (Status headers = find_headers(object, message); !headers) {
    return std::unexpected(headers.error());
  }
  const auto time = find_time(object, "time"), deliver_at = find_time(object, "deliver_at");
  if (!time) return std::unexpected(time.error());
  if (!deliver_at) return std::unexpected(deliver_at.error());
  message.time_us = *time;
  message.deliver_at_us = *deliver_at;
  message.is_cancelled = is_cancelled_message(object);
  if (const auto ttl = object.find("ttl_ms"); ttl != object.end()) {
    if (ttl->is_number_unsigned()) message.ttl_ms = ttl->get<std::uint64_t>();
    if (message.ttl_ms == 0 || message.ttl_ms > limits::kMaxRetentionMs) {
      return unfit_line("\"ttl_ms\" must be an integer from 1 to " +
                        std::to_string(limits::kMaxRetentionMs));
    }
  }
  return message;
}

// Moves the condition of a write out of `object`.
Status take_condition(ParsedJson& object, std::optional<Offset>& condition) {
  if (const auto offset = object.find("if_offset"); offset != object.end()) {
    if (!offset->is_number_unsigned() || offset->get<Offset>() > kMaxConditionOffset) {
      return unfit_line(
          R"("if_offset" must be an offset without quotation marks; for an absent key, use "if_absent":true)");
    }
    condition = offset->get<Offset>();
    object.erase(offset);
  }
  const auto absent = object.find("if_absent");
  if (absent == object.end()) return {};
  if (!absent->is_boolean()) return unfit_line(R"("if_absent" must be true or false)");
  if (absent->get<bool>()) {
    if (condition) return unfit_line(R"("if_offset" and "if_absent" exclude each other)");
    condition = kKeyAbsent;
  }
  object.erase(absent);
  return {};
}

// If `condition` is null, the fields of a condition are unknown ones.
Result<ParsedMessage> parse_json_line(std::string_view line, std::optional<Offset>* condition) {
  if (const std::size_t first = line.find_first_not_of(" \t");
      first != std::string_view::npos && line[first] == '[') {
    return unfit_line(
        "found a JSON array, but one object per line is needed; convert it with jq -c '.[]'");
  }
  try {
    ParsedJson object = ParsedJson::parse(line);
    if (condition != nullptr) ANDYX_TRY(take_condition(object, *condition));
    if (Status quoted = quote_payload(object, line); !quoted)
      return std::unexpected(quoted.error());
    auto message = message_of(object);
    if (message) message->lost_field = describe_lost_field(object);
    return message;
  } catch (const ParsedJson::parse_error& error) {
    return unfit_line("not JSON: syntax error at column " + std::to_string(error.byte));
  } catch (const ParsedJson::exception&) {
    return unfit_line("a JSON number is out of range");
  }
}

}  // namespace

Result<ParsedMessage> parse_json_message(std::string_view line) {
  return parse_json_line(line, nullptr);
}

Result<ParsedWrite> parse_json_write(std::string_view line) {
  std::optional<Offset> condition;
  auto message = parse_json_line(line, &condition);
  ANDYX_TRY(message);
  if (!message->lost_field.empty()) return unfit_line(message->lost_field + " is unknown");
  if (message->is_cancelled) return unfit_line("the message was cancelled");
  return ParsedWrite{std::move(*message), condition};
}

Result<ParsedMessage> parse_tsv_message(std::string_view line) {
  const std::size_t tab = line.find('\t');
  if (tab == std::string_view::npos) {
    return unfit_line("no tab found: a TSV line is key, tab, payload, with \\N for a missing key");
  }
  // A file whose lines end in CR alone would otherwise be stored as a single message.
  if (line.find('\t', line.find('\r', tab)) != std::string_view::npos)
    return unfit_line(
        "lines must end in LF or CRLF, not in CR alone; write \\r for a CR in a message");
  ParsedMessage message;
  if (const std::string_view key = line.substr(0, tab); key != "\\N") {
    auto bytes = unescape_field(key);
    if (!bytes) return std::unexpected(bytes.error());
    message.key = std::move(*bytes);
  }
  if (line.substr(tab + 1) == "\\N") return message;
  auto payload = unescape_field(line.substr(tab + 1));
  if (!payload) return std::unexpected(payload.error());
  message.payload = std::move(*payload);
  return message;
}

bool has_spreadsheet_quoting(std::string_view text) {
  while (true) {
    const std::size_t tab = text.find('\t');
    const std::string_view field = text.substr(0, tab);
    if (field.starts_with('"') &&
        (std::ranges::count(field, '"') % 2 == 1 || field.substr(1).contains(R"("")")))
      return true;
    if (tab == std::string_view::npos) return false;
    text.remove_prefix(tab + 1);
  }
}

}  // namespace andyx::cli
