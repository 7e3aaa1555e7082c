#include "server/broker/loop/filter_queue.h"

#include "server/broker/loop/core_loop.h"

namespace andyx::server {

FilterPace::Duration filter_time_since(std::uint64_t began_ns) {
  return std::chrono::round<FilterPace::Duration>(
      std::chrono::nanoseconds(net::monotonic_ns() - began_ns));
}

void FilterQueue::add(const std::string& tenant, Evaluation evaluate) {
  waiting_[tenant].push_back(std::move(evaluate));
  run_next();
}

void FilterQueue::charge(const std::string& tenant, FilterPace::Duration worked,
                         FilterPace::Duration lag) {
  pace_.charge(*loop_.node().pace.background(), tenant, worked, lag);
}

bool FilterQueue::is_paused(const std::string& tenant) const {
  return pace_.is_paused(*loop_.node().pace.background(), tenant);
}

void FilterQueue::run_next() {
  if (is_running_ || waiting_.empty() || loop_.draining()) return;
  auto next = waiting_.upper_bound(last_tenant_);
  for (std::size_t paused = 0;; ++next) {
    if (next == waiting_.end()) next = waiting_.begin();
    if (!is_paused(next->first)) break;
    if (++paused == waiting_.size()) return run_at_next_tick();
  }
  last_tenant_ = next->first;
  Evaluation evaluate = std::move(next->second.front());
  next->second.pop_front();
  if (next->second.empty()) waiting_.erase(next);
  is_running_ = true;
  submit([this, evaluate = std::move(evaluate)]() mutable {
    loop_.net_loop().post([this, finish = evaluate()]() mutable {
      is_running_ = false;
      run_next();
      finish();
    });
  });
}

void FilterQueue::run_at_next_tick() {
  if (awaits_tick_) return;
  awaits_tick_ = std::make_shared<bool>(true);
  loop_.deadlines().add(loop_.net_loop().now_ms() + 1, awaits_tick_, [this] {
    awaits_tick_.reset();
    run_next();
  });
}

// Filters must not count as load, or they would pause for their own sake. They avoid the pool's
// background queue, whose few threads can be busy with slow disks for seconds.
void FilterQueue::submit(std::move_only_function<void()> job) {
  if (pool_ != nullptr) return loop_.off_loop(std::move(job), pool_);
  if (loop_.node().read_pool->submit_paced(std::move(job))) return;
  // NOLINTNEXTLINE(bugprone-use-after-move): a pool leaves a rejected job to its caller.
  loop_.net_loop().post([this, job = std::move(job)]() mutable { submit(std::move(job)); });
}

}  // namespace andyx::server
