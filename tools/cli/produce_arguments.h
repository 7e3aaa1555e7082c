// The parsed arguments of `andyx-cli produce`. Values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "andyx/admin.h"
#include "andyx/types.h"

namespace andyx::cli {

// What a message is in what `produce` reads.
enum class Input : std::uint8_t { kLines, kNullSeparated, kFile, kTsv, kJson, kJsonl, kCsv };

// Inclusive ranges of line numbers, which start at 1.
using LineRanges = std::vector<std::pair<std::uint64_t, std::uint64_t>>;

struct CsvOptions {
  std::optional<char> separator{};  // detected if it is not set
  std::optional<std::string> key_column{};
  std::optional<std::string> message_id_column{};
  std::vector<std::string> columns{};  // for a file without headings
  std::vector<std::string> number_columns{};
  std::vector<std::string> json_columns{};
  bool omit_empty = false;
  bool decimal_comma = false;  // in the number columns
  bool trust_rows = false;     // do not look for titles, units and totals, and accept short rows
  bool literal = false;        // read as Python's csv.DictReader does
};

struct Produce {
  std::string topic;
  std::string file = "-";
  Input input = Input::kLines;
  bool crlf = false;                   // CR at the end of a line is no part of it
  std::optional<std::uint64_t> count;  // so many of message_template instead of what is in `file`
  std::string message_template = "message %i";
  std::optional<std::string> key;            // of every message
  std::optional<std::string> key_separator;  // between key and payload, in each line
  bool tombstone = false;  // send a tombstone for `key`, or for each key of the input
  bool no_search = false;  // for values of these keys in other partitions
  std::vector<std::pair<std::string, std::string>> headers;
  std::optional<TimeUs> deliver_at;
  std::string message_id_header;  // its value is the message id; empty: none
  std::string producer;           // empty: anonymous
  client::ProducerInstance instance = client::ProducerInstance::kMultiple;
  client::Acks acks = client::Acks::kQuorum;
  bool acks_given = false;  // --acks was on the command line
  client::Compression compression = client::Compression::kNone;
  std::optional<std::string> text{};  // the input itself, instead of `file`
  std::optional<std::uint32_t> partition{};
  bool dry_run = false;
  bool encode = false;
  bool encode_key = false;
  std::string protobuf_message{};  // empty: the first one of the schema
  std::optional<std::uint64_t> ttl_ms{};
  bool print_positions = false;
  // The rest applies to CSV and JSON Lines.
  std::string encoding{};  // empty: UTF-8
  LineRanges skipped_lines{};
  std::optional<std::string> key_field{};
  std::optional<std::string> message_id_field{};
  CsvOptions csv{};

  bool reads_records() const { return input == Input::kJsonl || input == Input::kCsv; }
};

}  // namespace andyx::cli
