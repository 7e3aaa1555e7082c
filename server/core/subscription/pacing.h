// How fast a subscription delivers: the back-off of failed messages, and how far it sends ahead on
// pipelined and adaptive streams. Parts of SubscriptionCore. Pure; one thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "protocol/base/ids.h"
#include "server/core/base/delivery_policy.h"

namespace andyx::server {

// Returns when a message is redelivered that failed for the `failures`-th time at `now_us`, or 0 if
// there is no back-off. The time is rounded up by at most a tenth of the delay, so that messages
// that fail together become due together.
constexpr TimeUs backoff_due_us(const DeliveryPolicy& policy, std::uint32_t failures,
                                TimeUs now_us) {
  constexpr TimeUs kDefaultMaxMs = 60'000, kMaxRoundingUs = 100'000;
  if (policy.backoff_ms == 0) return 0;
  const TimeUs first_ms = policy.backoff_ms;
  const TimeUs max_ms = policy.max_backoff_ms == 0 ? kDefaultMaxMs : policy.max_backoff_ms;
  const TimeUs doubled_ms = first_ms << std::min(failures - 1, 30U);
  const TimeUs delay_us = std::max(first_ms, std::min(doubled_ms, max_ms)) * 1'000;
  const TimeUs step_us = std::min(delay_us / 10, kMaxRoundingUs);
  return (now_us + delay_us + step_us - 1) / step_us * step_us;
}

// Limits the unanswered messages of a pipelined stream. A failure makes the server send all of them
// again, so the window grows only with the number of messages that succeeded since the last one.
class PipelineWindow {
 public:
  static constexpr std::uint64_t kInitial = 32, kMax = 32'768;

  std::uint64_t size() const { return size_; }
  void answered(std::uint64_t messages) { size_ = std::min(size_ + messages, kMax); }
  void restart() { size_ = kInitial; }

 private:
  std::uint64_t size_ = kInitial;
};

// Limits the messages that wait in a worker's buffer to as many as it recently took in one period.
class AdaptivePrefetch {
 public:
  static constexpr TimeUs kPeriodUs = 50'000;
  static constexpr std::uint64_t kMax = 1'000;

  // Returns how many more messages may be sent.
  std::uint64_t room() const {
    const std::uint64_t limit = std::clamp<std::uint64_t>(std::max(current_, previous_), 1, kMax);
    return limit - std::min(limit, prefetched_);
  }
  void delivered(std::uint64_t messages) { prefetched_ += messages; }
  // Records that the consumer has returned credit for this many messages.
  void taken(std::uint64_t messages, TimeUs now_us) {
    advance(now_us);
    messages = std::min(messages, prefetched_);
    prefetched_ -= messages;
    current_ += messages;
  }
  void advance(TimeUs now_us) {
    if (now_us - period_start_us_ < kPeriodUs) return;
    previous_ = now_us - period_start_us_ < 2 * kPeriodUs ? current_ : 0;
    current_ = 0;
    period_start_us_ = now_us;
  }

 private:
  std::uint64_t prefetched_ = 0;
  std::uint64_t current_ = 0, previous_ = 0;  // messages taken in this period and the one before
  TimeUs period_start_us_ = 0;
};

}  // namespace andyx::server
