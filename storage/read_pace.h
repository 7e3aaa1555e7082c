// Spreads the reads that miss the page cache of one disk evenly, while they slow its commits down.
// A replay otherwise fills the queue of a throttled volume, or that of the processor, and each
// commit waits behind it. A rate just below the limit leaves those queues empty.
//
// There is no limit while commits are as fast as usual, or a second after the last one. All reads
// count, but only those of consumers wait. Commits or a recovery can depend on the others, or they
// have a budget of their own.
//
// Any thread. Times are monotonic.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>

namespace andyx::storage {

class ReadPace {
 public:
  using Duration = std::chrono::microseconds;

  // These are in bytes per second. The first is a quarter of a cloud's standard volume.
  static constexpr double kMinRate = 32 << 20, kUnlimitedRate = 8LL << 30;
  static constexpr std::uint64_t kMinStepBytes = 256 << 10;
  // A volume limits its operations too, so a shorter read counts as this much.
  static constexpr std::uint64_t kOperationBytes = 32 << 10;
  // A read returns what it has once it has waited for kMaxWait, and its last turn adds at most
  // both of these. It thus frees its thread long before the disk would count as stalled.
  static constexpr Duration kMaxWait = std::chrono::milliseconds(100),
                            kMaxQueueWait = std::chrono::milliseconds(400);

  // Notes that a commit has begun, for which a client has been waiting since `due`.
  void begin_commit(Duration due) { running_since_ = due; }
  // Counts a commit of `bytes` that has just ended.
  void count_commit(Duration waited, std::uint64_t bytes, Duration now);
  // Returns how much a reader should request at once, or 0 if there is no limit.
  std::uint64_t step_bytes(Duration now) const;
  // Counts reads from the disk, and returns how long they must wait before they start.
  Duration charge(std::uint64_t bytes, Duration now);
  // Does the same with the steady clock, and waits. Callers take turns, so that each one is charged
  // at the rate that is current when it starts. Returns the time for which it has waited.
  Duration await_turn(std::uint64_t bytes);
  // Returns the sum of those times.
  Duration total_wait() const { return Duration(total_wait_us_); }

 private:
  using Seconds = std::chrono::duration<double>;

  struct Sample {
    Duration began{}, waited{};
    std::uint64_t commits = 0, written_bytes = 0, read_bytes = 0;
  };

  Seconds slow_wait() const;
  double min_rate() const;
  void adapt(Seconds elapsed);

  std::atomic<double> rate_{kUnlimitedRate};
  std::atomic<Duration> last_commit_, running_since_{Duration::max()};
  std::atomic<Duration::rep> total_wait_us_ = 0;

  std::timed_mutex turn_mutex_;  // held while a reader waits
  std::mutex mutex_;
  Sample sample_;
  Seconds usual_wait_{};   // of a commit; 0 if it is unknown
  double write_rate_ = 0;  // over about the last second
  double peak_rate_ = 0;   // that reads have reached in the last few seconds
  Duration spent_until_{};
};

}  // namespace andyx::storage
