// The bytes per second that background work may read and write while producers use the disk. A
// network volume transfers a burst quickly and then throttles everybody, so the time that a job
// works says little about its cost. The latency of commits does: the rate falls while they are
// slower than usual, and rises while a job is waiting for it.
//
// Pure. Times are monotonic. One thread at a time.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace andyx::storage {

class BackgroundRate {
 public:
  using Duration = std::chrono::microseconds;

  // These are an eighth and a quarter of a cloud's standard volume, in bytes per second.
  static constexpr double kMinRate = 16 << 20, kUsualRate = 32 << 20;

  // Counts a commit that a client has waited for.
  void count_commit(Duration waited, Duration now);
  // Counts the bytes of a step that has just ended, and returns when the next step of any job may
  // start. That is in the past if no client has committed within the last second.
  Duration charge(std::uint64_t bytes, Duration worked, Duration now);

  double bytes_per_second() const { return rate_; }

 private:
  struct Sample {
    Duration began{}, waited{};
    std::int64_t commits = 0;
    bool has_work = false, has_delayed_work = false;
  };

  void adapt();

  Sample sample_;
  std::optional<Duration> last_commit_;
  double usual_us_ = 0;  // the mean wait of a commit, or 0 if it is unknown
  double rate_ = kUsualRate;
  Duration spent_until_{};
};

}  // namespace andyx::storage
