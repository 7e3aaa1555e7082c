// How much unfinished work one subscription tracks on one partition. Except for the lease, only
// tests use other values than the defaults. A value.
#pragma once

#include <cstdint>

#include "protocol/base/limits.h"

namespace andyx::server {

struct QueueLimits {
  std::uint32_t look_ahead = limits::kMaxKeyLookAhead;  // messages that wait for their keys
  std::uint32_t gaps = limits::kMaxAnsweredRanges;      // between finished messages
  // Delayed messages that are due and unfinished. In a queue, the first limit counts only those
  // that could be delivered, and the second one counts all.
  std::uint32_t ready_due = limits::kMaxMatured;
  std::uint32_t all_due = 10 * limits::kMaxMatured;
  std::uint32_t lease_ms = 0;  // how long a main can continue to grant locks after it was replaced
};

}  // namespace andyx::server
