// Tracks whether a queue, a retry loop or a background job is making progress. The caller supplies
// the time of a steady clock, and any locking. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "protocol/base/error.h"

namespace andyx {

// How long work may take until it counts as stalled.
struct WorkLimits {
  std::uint64_t failing_ms = 0;  // if its last two attempts have failed
  std::uint64_t waiting_ms = 0;  // otherwise
};

class WorkProgress {
 public:
  // Starts an attempt. A retry keeps the time and the error of the attempts before it.
  void begin(std::uint64_t now_ms) {
    if (!std::exchange(is_pending_, true)) progressed_ms_ = now_ms;
  }
  // Reports a step of a long attempt. Steps do not count while the attempts keep failing.
  void advance(std::uint64_t now_ms) {
    if (!keeps_failing_) progressed_ms_ = now_ms;
  }
  // Ends an attempt. The work remains pending unless it has succeeded.
  void end(const Status& outcome) {
    if (outcome)
      *this = {};
    else if (is_pending_)
      keeps_failing_ = std::exchange(error_, outcome.error()).has_value();
  }

  bool is_pending() const { return is_pending_; }
  const std::optional<Error>& error() const { return error_; }
  // Returns the time since the last progress if that exceeds the limit, and otherwise 0.
  std::uint64_t stalled_ms(std::uint64_t now_ms, WorkLimits limits) const {
    const std::uint64_t limit_ms = keeps_failing_ ? limits.failing_ms : limits.waiting_ms;
    return is_pending_ && now_ms > progressed_ms_ + limit_ms ? now_ms - progressed_ms_ : 0;
  }

 private:
  bool is_pending_ = false, keeps_failing_ = false;
  std::uint64_t progressed_ms_ = 0;
  std::optional<Error> error_;
};

}  // namespace andyx
