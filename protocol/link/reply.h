// What comes back for a request that was sent over a RequestLink. Values.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <vector>

#include "frame_generated.h"
#include "protocol/base/error.h"
#include "protocol/base/shared_bytes.h"

namespace andyx::link {

class RequestLink;

// A verified frame that is no ErrorReply. `frame` points into `bytes`.
struct ReplyFrame {
  SharedBytes bytes;
  const protocol::Frame* frame = nullptr;
  RequestLink* link = nullptr;  // that it came over; null: it is no answer
};

// What the other side has refused, or why there is no answer.
struct ReplyError : Error {
  // Not from the other side: all else is as the code says.
  ReplyError(Error error)
      : Error(std::move(error)), stored(error_info(code).stored), retriable(Error::retriable()) {}

  Storedness stored;
  bool retriable;
  std::uint32_t retry_after_ms = 0;
  struct Duplicate {
    std::uint32_t index;
    Offset offset;
  };
  std::vector<Duplicate> duplicates;  // of kDuplicateMessage, or the invalid ones of kBadArgument
  std::uint64_t history = 0;          // of the first duplicate, as in KeyReadReply
  std::uint64_t limit_bytes = 0;      // of kMessageTooLarge; 0: not known
  struct Condition {
    std::int32_t index = -1;  // of the message; -1: the condition on the partition's end
    bool is_final = false;    // No earlier attempt of the write can still succeed.
    Offset offset = kNoOffset;
  };
  Condition condition;  // of kConditionFailed
};
ReplyError error_of(const protocol::ErrorReply& reply);

using Reply = std::expected<ReplyFrame, ReplyError>;
using OnReply = std::move_only_function<void(Reply)>;

}  // namespace andyx::link
