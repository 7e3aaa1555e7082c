#include "tools/cli/produce_input.h"

#include <algorithm>

#include "clients/text/cluster_time.h"
#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "protocol/text/json_path.h"
#include "tools/cli/print_result.h"
#include "tools/cli/produce_csv.h"
#include "tools/cli/produce_jsonl.h"
#include "tools/cli/schema/registry.h"
#include "tools/common/stop_signal.h"

namespace andyx::cli {
namespace {

constexpr const char* kConditionRemedy =
    "For a conditional write, use andyx-cli key write. Any earlier lines have been sent.";

// Returns true if the Avro encoder has found a date such as 2024-03-01 instead of an integer.
bool reports_date_for_integer(std::string_view message) {
  constexpr std::string_view kFound = "found the string '", kDate = "0000-00-00";
  const std::size_t found = message.find(kFound), expected = message.rfind("expected ", found);
  if (found == std::string_view::npos || expected == std::string_view::npos) return false;
  const std::string_view type = message.substr(expected, found - expected);
  const auto shape = [](char c) { return c >= '0' && c <= '9' ? '0' : c; };
  return (type.contains("long") || type.contains("int")) &&
         std::ranges::equal(message.substr(found + kFound.size(), kDate.size()), kDate, {}, shape);
}

LineForm line_form(const Produce& command, const tools::StopSignal& stop) {
  LineForm form{.stop = &stop};
  switch (command.input) {
    case Input::kLines:
    case Input::kJsonl:
    case Input::kCsv:
      break;
    case Input::kJson:
    case Input::kTsv:
      form.max_bytes = kMaxDumpLineBytes;
      break;
    case Input::kNullSeparated:
      form.end = '\0';
      form.text = false;
      break;
    case Input::kFile:
      form.end.reset();
      form.text = false;
      break;
  }
  return form;
}

constexpr std::size_t kInputBlockBytes = 1024 * 1024;

// In TSV, a tab alone is a message with an empty key and an empty payload.
bool is_blank(const Produce& command, std::string_view line) {
  const bool json_lines = command.encode && !command.tombstone && command.input == Input::kLines;
  const Input input = json_lines ? Input::kJson : command.input;
  if (input != Input::kJson && input != Input::kTsv) return false;
  return line.find_first_not_of(input == Input::kJson ? " \t\r" : " \r") == std::string_view::npos;
}

}  // namespace

ProduceInput::ProduceInput(int fd, const Produce& command, const tools::StopSignal& stop,
                           InputNote note, PayloadEncoder encoder)
    : command_(command),
      stop_(stop),
      reader_(fd, kInputBlockBytes, line_form(command, stop)),
      note_(note),
      encoder_(std::move(encoder)) {
  for (const auto& [name, value] : command.headers) headers_.push_back({name, value});
  if (!command.reads_records()) return;
  TextInput text(fd, command.encoding, command.skipped_lines, stop);
  records_ = command.input == Input::kCsv
                 ? csv_records(std::move(text), command, std::move(note), encoder_)
                 : jsonl_records(std::move(text), command);
}

Result<bool> ProduceInput::next(client::OutMessage& message) {
  Result<bool> more = records_ ? next_record(message) : next_line(message);
  while (more && *more && parsed_.is_cancelled) {
    if (!std::exchange(has_skipped_cancelled_, true))
      print_note(place() + ": skipping this and any later cancelled message");
    --messages_;
    more = next_line(message);
  }
  if (more && *more && !command_.message_id_header.empty() && !message.message_id && note_ &&
      !std::exchange(has_warned_of_missing_id_, true))
    note_(
        "warning: " + place() + " has no header " + command_.message_id_header +
        ", so it has no message id and is not deduplicated. For a file of records, use --message-id-column or --message-id-field");
  if (encoder_.schema && more && *more && !client::is_null(message.payload))
    ANDYX_TRY(encode(message));
  return more;
}

Status ProduceInput::encode(client::OutMessage& message) {
  auto bytes = encoder_.encode(message.payload);
  if (!bytes) {
    unfit_ = true;
    const auto name = TopicName::parse(command_.topic);
    ANDYX_TRY(name);
    std::string remedy = "Compare the input with andyx-cli schema describe " + name->topic +
                         "-value --namespace " + namespace_of(*name) + '.';
    if (reports_date_for_integer(bytes.error().message))
      remedy +=
          " Write an Avro timestamp as epoch milliseconds (microseconds for timestamp-micros), and a date as days since 1970-01-01.";
    else if (command_.input == Input::kCsv)
      remedy +=
          " A cell is a string if its field accepts strings. To override that, pass --number-columns or --json-columns. To omit empty cells, pass --omit-empty.";
    if (command_.input == Input::kLines)
      remedy += " If one JSON value spans several lines, pass --input file.";
    return fail(bytes.error().code, place() + ": " + bytes.error().message, remedy);
  }
  warn_if_ambiguous(*bytes);
  if (command_.dry_run) return {};  // It prints the JSON.
  message.payload = encoded_ = std::move(*bytes);
  formats::remove_schema_id_header(headers_);
  message.headers = headers_;
  return {};
}

// The indexes of a nested Protobuf message can have several meanings. The error names the remedy.
void ProduceInput::warn_if_ambiguous(std::string_view payload) {
  if (has_warned_of_ambiguity_ || !encoder_.protobuf_message.contains('.')) return;
  std::string json;
  const Status decoded = encoder_.schema->decode({payload.substr(formats::kIdPrefixBytes)}, json);
  if (decoded) return;
  has_warned_of_ambiguity_ = true;
  print_note("warning: " + place() + ": --decode, searches and filters cannot read this message: " +
             decoded.error().message);
}

Result<bool> ProduceInput::next_line(client::OutMessage& message) {
  std::string_view text;
  const Result<bool> more = next_text(text);
  unfit_ = !more && more.error().code == ErrorCode::kBadArgument;
  if (!more && more.error().code == ErrorCode::kMessageTooLarge) ++messages_;  // passed over
  if (!more || !*more) return more;
  ++messages_;
  bytes_ += text.size();
  // TSV escapes a CR that belongs to the message, so a literal one is part of the line ending.
  if ((command_.crlf || command_.input == Input::kTsv) && text.ends_with('\r'))
    text.remove_suffix(1);
  if (Status taken = take_apart(text, message); !taken) {
    unfit_ = true;
    if (taken.error().specific_remedy == kConditionRemedy)
      return fail(taken.error().code, place() + ": " + taken.error().message, kConditionRemedy);
    const std::string retry =
        messages_ == 1
            ? "Correct the input and send it again."
            : "Correct this line and send the input again from this line on; the earlier lines have been sent.";
    return fail(
        taken.error().code, place() + ": " + taken.error().message,
        retry + " To send lines unchanged, use --input lines." +
            (command_.input == Input::kJson ? " For your own JSON objects, use --input jsonl."
                                            : " For a table with headings, use --input csv."));
  }
  return true;
}

Result<bool> ProduceInput::next_record(client::OutMessage& message) {
  Result<bool> more = records_(record_);
  if (stop_.stopped()) return false;
  unfit_ = !more && more.error().code == ErrorCode::kBadArgument;
  if (!more || !*more) return more;
  ++messages_;
  bytes_ += record_.payload.size();
  if (Status taken = take_apart(record_.payload, message); !taken)
    return std::unexpected(taken.error());
  if (record_.key) message.key = *record_.key;
  if (record_.message_id) message.message_id = *record_.message_id;
  return true;
}

std::string ProduceInput::place() const {
  if (records_) return "line " + std::to_string(record_.line);
  const bool lines = !command_.count && command_.input != Input::kNullSeparated;
  return lines ? "line " + std::to_string(reader_.lines()) : "message " + std::to_string(messages_);
}

Result<bool> ProduceInput::next_text(std::string_view& text) {
  while (!command_.count) {
    Result<bool> more = reader_.next(text);
    if (!more || !*more || !is_blank(command_, text)) return more;
  }
  if (messages_ == *command_.count) return false;
  fill_template();
  text = filled_;
  return true;
}

void ProduceInput::fill_template() {
  filled_.clear();
  std::string_view rest = command_.message_template;
  for (std::size_t at = 0; (at = rest.find('%')) != std::string_view::npos;
       rest.remove_prefix(at + 2)) {
    filled_ += rest.substr(0, at);
    filled_ += rest[at + 1] == 'i' ? std::to_string(messages_ + 1) : "%";
  }
  filled_ += rest;
}

Status ProduceInput::take_apart(std::string_view text, client::OutMessage& message) {
  message = {.partition = command_.partition};
  message.deliver_at_us = command_.deliver_at.value_or(0);
  message.ttl_ms = command_.ttl_ms.value_or(0);
  if (command_.input != Input::kJson && command_.input != Input::kTsv) {
    split_key(text, message);
    use_headers(message);
    return {};
  }
  auto parsed = command_.input == Input::kJson ? parse_json_message(text) : parse_tsv_message(text);
  if (!parsed) return std::unexpected(parsed.error());
  parsed_ = std::move(*parsed);
  const bool has_condition =
      !parsed_.lost_field.empty() && (!json_member_value(text, "if_offset").empty() ||
                                      !json_member_value(text, "if_absent").empty());
  if (has_condition && rejects_conditions_) {
    return fail(ErrorCode::kBadArgument, "produce cannot check if_offset or if_absent",
                kConditionRemedy);
  }
  if (!parsed_.lost_field.empty() && note_) {
    std::exchange(note_, nullptr)(
        "warning: " + place() + ": " + parsed_.lost_field +
        (has_condition ? " is not sent; for a conditional write, use andyx-cli key write"
                       : " is not sent; to send whole objects, use --input jsonl"));
  }
  message.key = parsed_.key;
  message.payload = view_or_null(parsed_.payload);
  if (encoder_.schema && command_.input == Input::kJson && parsed_.payload) {
    if (const auto decoded = json_member_value(text, "decoded"); !decoded.empty())
      message.payload = decoded;
  }
  message.time_us = parsed_.time_us;
  message.ttl_ms = command_.ttl_ms.value_or(parsed_.ttl_ms);
  // What was due when the dump was made is due at once.
  if (!command_.deliver_at && parsed_.deliver_at_us > tools::cluster_time_us())
    message.deliver_at_us = parsed_.deliver_at_us;
  headers_.clear();
  for (const auto& [name, value] : parsed_.headers) headers_.push_back({name, view_or_null(value)});
  for (const auto& [name, value] : command_.headers) headers_.push_back({name, value});
  use_headers(message);
  return {};
}

// A text with the separator is key and payload; without it, payload alone.
void ProduceInput::split_key(std::string_view text, client::OutMessage& message) const {
  message.payload = text;
  if (command_.tombstone) {
    message.key = text;
    message.payload = client::kNull;
  }
  if (command_.key) message.key = *command_.key;
  if (!command_.key_separator) return;
  const std::size_t at = text.find(*command_.key_separator);
  if (at == std::string_view::npos) return;
  message.key = text.substr(0, at);
  message.payload = text.substr(at + command_.key_separator->size());
}

void ProduceInput::use_headers(client::OutMessage& message) const {
  message.headers = headers_;
  if (command_.message_id_header.empty()) return;
  for (const client::Header& header : headers_) {
    if (header.name == command_.message_id_header && !client::is_null(header.value))
      message.message_id = header.value;
  }
}

bool is_template(std::string_view text) {
  for (std::size_t at = 0; (at = text.find('%', at)) != std::string_view::npos; at += 2) {
    if (at + 1 == text.size() || (text[at + 1] != 'i' && text[at + 1] != '%')) return false;
  }
  return true;
}

}  // namespace andyx::cli
