// Admits work to one share of a node's memory, and queues the work that does not fit. Thread-safe.
//
// The queue is fair by bytes (weighted fair queuing): a small request overtakes large ones, and a
// large one waits only until the others have each had about as many bytes.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>

#include "server/base/memory_budget.h"

namespace andyx::server {

class MemoryGate {
 public:
  // Receives a charge for the requested bytes, which keeps their room until the work has started.
  // It is called on any thread.
  using Granted = std::move_only_function<void(MemoryCharge)>;

  // Grants are charged as `kind`. The bytes of `also` count against the limit too.
  MemoryGate(MemoryBudget& budget, MemoryKind kind, std::size_t limit_bytes,
             std::optional<MemoryKind> also = {})
      : budget_(budget), kind_(kind), also_(also), limit_bytes_(limit_bytes) {}

  std::size_t used_bytes() const {
    return budget_.used_bytes(kind_) + (also_ ? budget_.used_bytes(*also_) : 0);
  }
  std::size_t limit_bytes() const { return limit_bytes_.load(std::memory_order_relaxed); }
  void set_limit(std::size_t bytes) { limit_bytes_.store(bytes, std::memory_order_relaxed); }
  MemoryCharge charge(std::size_t bytes) { return budget_.charge(kind_, bytes); }

  // Returns whether `bytes` fit. `own_bytes` of the bytes in use are not counted.
  bool has_room(std::size_t bytes, std::size_t own_bytes = 0) const;
  bool has_waiters() const { return has_waiters_.load(std::memory_order_relaxed); }
  // Returns whether the work may start without waiting. It takes no lock.
  bool is_open(std::size_t bytes, std::size_t own_bytes = 0) const {
    return !has_waiters() && has_room(bytes, own_bytes);
  }

  // Queues the work. `granted` may be called before this returns.
  void wait(std::size_t bytes, std::uint64_t now_ms, Granted granted);
  // Grants what fits. Call it after memory was freed, and periodically.
  void grant(std::uint64_t now_ms);
  // Drops all waiters without calling them.
  void clear();

  std::uint64_t waits() const { return waits_.load(std::memory_order_relaxed); }
  // Returns how long the next waiter, or one that was granted since the last call, has waited.
  std::uint64_t take_longest_wait_ms(std::uint64_t now_ms);
  // Returns the time of the last grant, or that at which the queue stopped being empty.
  std::uint64_t moved_ms() const { return moved_ms_.load(std::memory_order_relaxed); }

  // If memory that the gate does not control fills its share, one waiter passes after this time,
  // until twice the limit is in use.
  static constexpr std::uint64_t kStarvedMs = 1'000;

 private:
  struct Waiter {
    std::size_t bytes = 0;
    std::uint64_t since_ms = 0;
    Granted granted;
  };

  MemoryBudget& budget_;
  const MemoryKind kind_;
  const std::optional<MemoryKind> also_;
  std::atomic<std::size_t> limit_bytes_;
  std::atomic<bool> has_waiters_{false};
  std::atomic<std::uint64_t> waits_{0}, moved_ms_{0};

  std::mutex mutex_;
  std::multimap<std::uint64_t, Waiter> waiters_;  // by their virtual finish time
  std::uint64_t virtual_time_ = 0;                // the bytes granted per waiter so far
  std::uint64_t longest_wait_ms_ = 0;
};

}  // namespace andyx::server
