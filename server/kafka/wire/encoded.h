// A response in its wire format, as the generated encode() functions return it. It is a plain value
// that may move between threads.
#pragma once

#include <cstddef>
#include <vector>

#include "protocol/base/shared_bytes.h"
#include "server/kafka/wire/error_code.h"

namespace andyx::server::kafka::wire {

struct Encoded {
  // Records that belong at `position` of `fields`. They are sent from where they are.
  struct Records {
    std::size_t position = 0;
    SharedBytes bytes;
  };

  // Everything but large pieces of records. It starts with the size; the correlation id is still 0.
  SharedBytes fields;
  std::vector<Records> records;       // in order of position
  std::size_t referenced_bytes = 0;   // their total size
  std::size_t records_bytes = 0;      // the same, plus the pieces that were copied into `fields`
  std::size_t throttle_position = 0;  // of throttle_time_ms in `fields`; 0 if the version has none
  std::vector<ErrorCode> errors;      // every error code in the response other than kNone

  std::size_t size_bytes() const { return fields.size() + referenced_bytes; }
};

}  // namespace andyx::server::kafka::wire
