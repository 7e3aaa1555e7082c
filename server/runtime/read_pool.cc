#include "server/runtime/read_pool.h"

#include <algorithm>

#include "storage/background_budget.h"

namespace andyx::server {

unsigned ReadPool::default_threads(unsigned cores, std::uint64_t memory_limit_bytes) {
  constexpr std::uint64_t kMemoryPerThreadBytes = std::uint64_t{128} << 20;
  const unsigned wanted = std::clamp(4 * cores, 16U, 64U);
  const auto for_large_reads = static_cast<unsigned>(
      std::clamp<std::uint64_t>(memory_limit_bytes / kMemoryPerThreadBytes, 4, wanted));
  return for_large_reads + (for_large_reads / 3);
}

ReadPool::ReadPool(unsigned threads, std::size_t max_queued, const char* thread_name,
                   storage::BackgroundBudget* budget)
    : budget_(budget),
      wakes_(threads),
      foreground_{.max_running = threads},
      bulk_{.max_running = threads - (threads / 4), .max_overtakes = 1},
      background_{.max_running = std::max(threads / 4, 1U), .max_overtakes = kMaxOvertakes},
      max_queued_(max_queued) {
  idle_.reserve(threads);
  for (unsigned i = 0; i < threads; ++i)
    threads_.emplace_back(thread_name, [this, i] { work(wakes_[i]); });
}

void ReadPool::stop() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  for (auto& wake : wakes_) wake.notify_one();
  for (auto& thread : threads_) thread.join();
}

bool ReadPool::submit(Job&& job) { return push(foreground_, std::move(job), true); }

bool ReadPool::submit_read(std::size_t bytes, Job&& job) {
  return push(bytes > kMaxSmallReadBytes ? bulk_ : foreground_, std::move(job), true);
}

bool ReadPool::submit_paced(Job&& job) { return push(foreground_, std::move(job), false); }

bool ReadPool::submit_background(Job&& job) { return push(background_, std::move(job), false); }

bool ReadPool::push(Queue& queue, Job&& job, bool is_load) {
  std::unique_lock lock(mutex_);
  if (stopping_ || queue.jobs.size() >= max_queued_) return false;
  queue.jobs.push_back({std::move(job), is_load});
  if (idle_.empty() || queue.running + queue.jobs.size() > queue.max_running) return true;
  net::Condition* const wake = idle_.back();
  idle_.pop_back();
  lock.unlock();
  wake->notify_one();
  return true;
}

// Returns null if no job may start now. The caller holds the mutex.
ReadPool::Queue* ReadPool::next_queue() {
  const auto has_turn = [](Queue& queue, bool others_wait) {
    if (!queue.may_start()) return false;
    const bool is_overtaken = others_wait && queue.overtakes < queue.max_overtakes;
    queue.overtakes = is_overtaken ? queue.overtakes + 1 : 0;
    return !is_overtaken;
  };
  if (has_turn(background_, foreground_.may_start() || bulk_.may_start())) return &background_;
  if (has_turn(bulk_, foreground_.may_start())) return &bulk_;
  return foreground_.may_start() ? &foreground_ : nullptr;
}

void ReadPool::work(net::Condition& wake) {
  std::unique_lock lock(mutex_);
  for (;;) {
    Queue* const queue = next_queue();
    if (queue == nullptr) {
      if (stopping_) return;
      idle_.push_back(&wake);
      wake.wait(lock, [&] { return stopping_ || std::ranges::find(idle_, &wake) == idle_.end(); });
      continue;
    }
    auto [job, is_load] = std::move(queue->jobs.front());
    queue->jobs.pop_front();
    ++queue->running;
    lock.unlock();
    const bool is_counted = budget_ != nullptr && is_load;
    const auto began = is_counted ? budget_->now() : storage::BackgroundBudget::Duration();
    job();
    job = nullptr;
    if (is_counted) budget_->count_foreground(budget_->now() - began);
    lock.lock();
    --queue->running;
  }
}

}  // namespace andyx::server
