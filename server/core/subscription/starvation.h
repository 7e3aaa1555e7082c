// Decides whether a queue has to defer the backlog of its busy keys. Deferred jobs are read twice,
// so that is worthwhile only if the look-ahead advances slowly while a worker has nothing to do.
//
// A part of SubscriptionCore. Pure; one thread. All times are steady.
#pragma once

#include <cstdint>
#include <optional>

#include "protocol/base/ids.h"

namespace andyx::server {

class Starvation {
 public:
  // Records that a stream has room, but the look-ahead is full and has no job for it. `deliveries`
  // is a running total. Returns true if busy keys are to be deferred now.
  bool observe(TimeUs now_us, std::uint64_t deliveries) {
    const bool is_new = since_us_ == 0 || now_us - since_us_ > 3 * kSampleUs;
    if (!is_new && now_us - since_us_ < kSampleUs) return is_slow_;
    is_slow_ = !is_new && deliveries - deliveries_ < kFastDeliveries;
    since_us_ = now_us;
    deliveries_ = deliveries;
    has_timer_ = true;
    return is_slow_;
  }
  // Returns when the current sample ends, unless advance() has passed that time.
  std::optional<TimeUs> deadline_us() const {
    return has_timer_ ? std::optional(since_us_ + kSampleUs) : std::nullopt;
  }
  void advance(TimeUs now_us) { has_timer_ = has_timer_ && now_us < since_us_ + kSampleUs; }

 private:
  static constexpr TimeUs kSampleUs = 1'000'000;
  static constexpr std::uint64_t kFastDeliveries = 10'000;  // in one sample

  TimeUs since_us_ = 0;
  std::uint64_t deliveries_ = 0;
  bool is_slow_ = false;  // the result of the last sample
  bool has_timer_ = false;
};

}  // namespace andyx::server
