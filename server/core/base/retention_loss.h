// What retention has recently deleted from a partition before it was acknowledged. Pure; any
// thread.
#pragma once

#include <cstdint>
#include <cstdlib>

#include "protocol/base/ids.h"

namespace andyx::server {

struct RetentionLoss {
  static constexpr TimeUs kRecentUs = 24LL * 3'600 * 1'000'000;

  TimeUs last_us = 0;          // the wall time of the latest deletion
  std::uint64_t messages = 0;  // since the last day without one

  // A time far in the future is from a wrong clock.
  bool is_recent(TimeUs now_us) const {
    return messages > 0 && std::abs(now_us - last_us) < kRecentUs;
  }
  void add(std::uint64_t count, TimeUs now_us) {
    messages = (is_recent(now_us) ? messages : 0) + count;
    last_us = now_us;
  }
};

}  // namespace andyx::server
