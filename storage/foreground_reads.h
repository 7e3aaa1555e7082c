// Lets the shard's background work give way to the reads of its callers. Any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <thread>

namespace andyx::storage {

class ForegroundReads {
 public:
  // Marks a read for as long as it exists.
  class Scope {
   public:
    explicit Scope(ForegroundReads& reads) : reads_(reads) { ++reads_.running_; }
    ~Scope() { --reads_.running_; }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

   private:
    ForegroundReads& reads_;
  };

  // Waits until no read is running, but only briefly, so that the caller cannot starve.
  void give_way() const {
    constexpr int kMaxWaitMs = 8;
    for (int waited_ms = 0; waited_ms < kMaxWaitMs && running_ > 0; ++waited_ms)
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }

 private:
  std::atomic<int> running_{0};
};

}  // namespace andyx::storage
