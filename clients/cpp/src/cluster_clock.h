// A client's estimate of the cluster's time, to which it adds delays and times to live. It is the
// machine's own clock unless a node has shown that to be wrong. Any thread; shared by a client's
// links.
#pragma once

#include <algorithm>
#include <cstdlib>
#include <mutex>
#include <optional>

#include "protocol/base/ids.h"
#include "protocol/net/loop.h"

namespace andyx::client {

class ClusterClock {
 public:
  static constexpr TimeUs kToleranceUs = 1'000'000;

  // This machine's clocks at one instant.
  struct Reading {
    TimeUs wall_us = 0, steady_us = 0;
  };
  static Reading read() {
    return {net::wall_time_us(), static_cast<TimeUs>(net::boottime_ns() / 1'000)};
  }

  TimeUs now_us(Reading now = read()) const {
    const std::lock_guard lock(mutex_);
    return estimate(now);
  }

  // Takes the time in a node's response to a request that was sent at `sent`, and ignores 0. A slow
  // response only bounds the time, so the estimate moves no further than those bounds require.
  void learn(TimeUs cluster_us, Reading sent, Reading now = read()) {
    if (cluster_us <= 0) return;
    const TimeUs latest_us = cluster_us + std::max<TimeUs>(now.steady_us - sent.steady_us, 0);
    const bool is_right =
        now.wall_us >= cluster_us - kToleranceUs && now.wall_us <= latest_us + kToleranceUs;
    const std::lock_guard lock(mutex_);
    const TimeUs time_us =
        is_right ? now.wall_us : std::clamp(estimate(now), cluster_us, latest_us);
    offsets_ = Reading{time_us - now.wall_us, time_us - now.steady_us};
  }

 private:
  // If the two clocks have diverged since the last response, either the wall clock was set or the
  // machine was suspended. The later time makes nothing due or expire early.
  TimeUs estimate(Reading now) const {
    if (!offsets_) return now.wall_us;
    const TimeUs expected_us = now.steady_us + offsets_->steady_us;
    if (std::abs(now.wall_us - expected_us) <= kToleranceUs) return now.wall_us;
    return std::max(expected_us, now.wall_us + offsets_->wall_us);
  }

  mutable std::mutex mutex_;
  std::optional<Reading> offsets_;  // of the cluster's time from each clock
};

}  // namespace andyx::client
