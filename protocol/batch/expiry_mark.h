// How a server remembers that a stored batch has a message with the header andyx-expires, so that
// subscriptions parse no other batches. Pure; any thread.
//
// The mark is in the batch's append time, whose low six bits are all set. Released servers and
// clients reject an unknown flag, but accept any time, and every copy or rewrite of a batch keeps
// it. A batch can be marked without having the header, which only costs the search for it.
#pragma once

#include <algorithm>

#include "protocol/base/expiry_header.h"
#include "protocol/batch/batch_reader.h"

namespace andyx::batch {

inline constexpr TimeUs kExpiryMark = 63;

constexpr bool has_expiry_mark(TimeUs append_time_us) {
  return (append_time_us & kExpiryMark) == kExpiryMark;
}

// Works like verify_batch(), but sets the result's append time to kExpiryMark or 0.
Result<Header> verify_and_mark_batch(ByteSpan batch, InvalidTimes* invalid_times = nullptr);

// Returns the time at which to append a batch whose header is from verify_and_mark_batch() or
// wrap_kafka_batch(). `last_us` is the append time of the batch before it.
constexpr TimeUs marked_append_time(const Header& verified, TimeUs now_us, TimeUs last_us) {
  if (has_expiry_mark(verified.append_time_us)) return std::max(now_us, last_us) | kExpiryMark;
  return has_expiry_mark(now_us) ? now_us - 1 : now_us;
}

}  // namespace andyx::batch
