// How `read` and `consume` print a message: --print value|key-value|tsv|json. Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "andyx/message_batch.h"

namespace andyx::cli {

enum class Print : std::uint8_t { kValue, kKeyValue, kTsv, kJson };

// Appends one line, LF included.
//   value      the payload
//   key-value  key, TAB, payload; the payload alone for a message without a key
//   tsv        the same with \t, \n, \r and \\ escaped, and \N, TAB in front of a message without a
//              key: one line for each message, that parse_tsv_message takes apart again
//              (a null payload is \N too)
//   json       the object that docs/reference/command-line.md describes
// A `topic` that is not empty is said, too: before a TAB in front of the line, or in the object.
void append_message(std::string& out, Print print, const client::Message& message,
                    std::string_view topic = {});

}  // namespace andyx::cli
