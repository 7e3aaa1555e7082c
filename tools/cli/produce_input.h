// What `produce` sends: one message after the other out of lines, of a dump that `read` printed, of
// a whole file, of a CSV or JSON Lines file, or of a template. One thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "andyx/producer.h"
#include "clients/text/parsed_message.h"
#include "protocol/formats/payload_encoder.h"
#include "tools/cli/line_reader.h"
#include "tools/cli/message_arguments.h"
#include "tools/cli/produce_text.h"

namespace andyx::cli {

using formats::PayloadEncoder;

// A dump has bytes as base64 or escaped: a byte takes six at most, \u0000.
inline constexpr std::size_t kMaxDumpLineBytes = 6 * LineReader::kMaxLineBytes;

inline std::string_view view_or_null(const std::optional<std::string>& bytes) {
  return bytes ? std::string_view(*bytes) : client::kNull;
}

class ProduceInput {
 public:
  // Reads from `fd`, unless `command` has a count; both outlive this. `stop` ends the input.
  ProduceInput(
      int fd, const Produce& command, const tools::StopSignal& stop,
      InputNote note = [](const std::string&) {}, PayloadEncoder encoder = {});

  // The next message, valid until the next call; false at the end. An error names the line.
  Result<bool> next(client::OutMessage& message);

  // For a topic with a key index, where an ignored condition would overwrite a value.
  void reject_conditions() { rejects_conditions_ = true; }

  std::uint64_t messages() const { return messages_; }  // returned so far
  std::uint64_t bytes() const { return bytes_; }        // of their lines
  std::string place() const;                            // "line 7": where the last one stands
  bool unfit() const { return unfit_; }                 // an error was about what it says

 private:
  Status encode(client::OutMessage& message);
  void warn_if_ambiguous(std::string_view payload);
  Result<bool> next_line(client::OutMessage& message);
  Result<bool> next_record(client::OutMessage& message);
  Result<bool> next_text(std::string_view& text);
  void fill_template();
  Status take_apart(std::string_view text, client::OutMessage& message);
  void split_key(std::string_view text, client::OutMessage& message) const;
  void use_headers(client::OutMessage& message) const;

  const Produce& command_;
  const tools::StopSignal& stop_;
  LineReader reader_;
  InputNote note_;        // null after its only warning
  RecordReader records_;  // replaces reader_ for CSV and JSON Lines
  FileRecord record_;
  std::vector<client::Header> headers_;
  ParsedMessage parsed_;
  std::string filled_;
  PayloadEncoder encoder_;
  std::string encoded_;
  std::uint64_t messages_ = 0;
  std::uint64_t bytes_ = 0;
  bool unfit_ = false;
  bool rejects_conditions_ = false;
  bool has_warned_of_ambiguity_ = false;
  bool has_skipped_cancelled_ = false;
  bool has_warned_of_missing_id_ = false;
};

// Whether every % of a --template is %i or %%.
bool is_template(std::string_view text);

}  // namespace andyx::cli
