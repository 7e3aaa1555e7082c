// Measures how long the oldest of some blocking calls has been running. Time passes only in
// advance(), so a process that was suspended does not blame its disk. Any thread.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <vector>

namespace andyx::storage {

class HangWatch {
 public:
  // Marks a call for as long as it exists.
  class Scope {
   public:
    explicit Scope(HangWatch& watch) : watch_(watch) {
      const std::lock_guard lock(watch_.mutex_);
      watch_.ages_ms_.push_back(&age_ms_);
    }
    ~Scope() {
      const std::lock_guard lock(watch_.mutex_);
      std::erase(watch_.ages_ms_, &age_ms_);
    }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

    void pause() { age_ms_.store(INT64_MIN, std::memory_order_relaxed); }
    void restart() { age_ms_.store(0, std::memory_order_relaxed); }

   private:
    HangWatch& watch_;
    std::atomic<std::int64_t> age_ms_{0};
  };

  // Returns the age of the oldest call.
  std::uint64_t advance(std::uint64_t elapsed_ms) {
    const std::lock_guard lock(mutex_);
    std::int64_t oldest_ms = 0;
    for (auto* age_ms : ages_ms_)
      oldest_ms = std::max(oldest_ms, *age_ms += static_cast<std::int64_t>(elapsed_ms));
    return static_cast<std::uint64_t>(oldest_ms);
  }

 private:
  std::mutex mutex_;
  std::vector<std::atomic<std::int64_t>*> ages_ms_;  // one for each thread in a call
};

}  // namespace andyx::storage
