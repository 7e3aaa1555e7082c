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
enum class Input : std::uint8_t { kLines, kNullSeparated, kFile, kTsv, kJson };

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
  std::vector<std::pair<std::string, std::string>> headers;
  std::optional<TimeUs> deliver_at;
  std::string message_id_header;  // its value is the message id; empty: none
  std::string producer;           // empty: anonymous
  client::ProducerInstance instance = client::ProducerInstance::kMultiple;
  client::Acks acks = client::Acks::kQuorum;
  bool acks_given = false;  // --acks was on the command line
  client::Compression compression = client::Compression::kNone;
};

}  // namespace andyx::cli
