#include "server/broker/memory/memory_gate.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace andyx::server {
namespace {

// Event loops read their clocks at different moments, so `since_ms` can be the later time.
std::uint64_t elapsed_ms(std::uint64_t since_ms, std::uint64_t now_ms) {
  return now_ms - std::min(since_ms, now_ms);
}

}  // namespace

// A request leaves as much room as it takes, so large ones cannot keep smaller ones out. Every
// request fits while half of the share is free, whatever its size.
bool MemoryGate::has_room(std::size_t bytes, std::size_t own_bytes) const {
  const std::size_t limit = limit_bytes();
  return used_bytes() + std::min(2 * bytes, limit / 2) <= limit + own_bytes;
}

void MemoryGate::wait(std::size_t bytes, std::uint64_t now_ms, Granted granted) {
  waits_.fetch_add(1, std::memory_order_relaxed);
  {
    const std::lock_guard lock(mutex_);
    if (waiters_.empty()) moved_ms_.store(now_ms, std::memory_order_relaxed);
    waiters_.emplace(virtual_time_ + bytes, Waiter{bytes, now_ms, std::move(granted)});
    has_waiters_.store(true, std::memory_order_relaxed);
  }
  grant(now_ms);
}

void MemoryGate::grant(std::uint64_t now_ms) {
  if (!has_waiters()) return;
  std::vector<std::pair<Granted, MemoryCharge>> grants;
  {
    const std::lock_guard lock(mutex_);
    while (!waiters_.empty()) {
      Waiter& next = waiters_.begin()->second;
      const bool starved =
          elapsed_ms(moved_ms(), now_ms) >= kStarvedMs && used_bytes() < 2 * limit_bytes();
      if (!starved && !has_room(next.bytes)) break;
      virtual_time_ += next.bytes / waiters_.size() + 1;
      longest_wait_ms_ = std::max(longest_wait_ms_, elapsed_ms(next.since_ms, now_ms));
      moved_ms_.store(now_ms, std::memory_order_relaxed);
      grants.emplace_back(std::move(next.granted), charge(next.bytes));
      waiters_.erase(waiters_.begin());
    }
    has_waiters_.store(!waiters_.empty(), std::memory_order_relaxed);
  }
  for (auto& [granted, room] : grants) granted(std::move(room));
}

void MemoryGate::clear() {
  decltype(waiters_) dropped;  // destroyed after the lock is released
  const std::lock_guard lock(mutex_);
  dropped.swap(waiters_);
  has_waiters_.store(false, std::memory_order_relaxed);
}

std::uint64_t MemoryGate::take_longest_wait_ms(std::uint64_t now_ms) {
  const std::lock_guard lock(mutex_);
  const std::uint64_t next_ms =
      waiters_.empty() ? 0 : elapsed_ms(waiters_.begin()->second.since_ms, now_ms);
  return std::max(next_ms, std::exchange(longest_wait_ms_, 0));
}

}  // namespace andyx::server
