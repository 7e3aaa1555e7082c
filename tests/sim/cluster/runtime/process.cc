#include "tests/sim/cluster/runtime/process.h"

#include <fmt/core.h>

#include <algorithm>

#include "tests/sim/cluster/runtime/socket.h"

namespace andyx::simulation {
namespace {

Time wall_clock_at_start = Time{1'800'000'000} * kSecond;

Time to_time(std::chrono::nanoseconds duration) {
  return std::max<std::int64_t>(std::chrono::ceil<std::chrono::microseconds>(duration).count(), 0);
}

net::ThreadId thread_id_of(Fiber* fiber) {
  return net::ThreadId{reinterpret_cast<std::uintptr_t>(fiber)};
}

class FiberThread final : public net::Environment::RunningThread {
 public:
  explicit FiberThread(Fiber* fiber) : fiber_(fiber) {}
  net::ThreadId id() const override { return thread_id_of(fiber_); }
  void join() override { join_fiber(fiber_); }

 private:
  Fiber* fiber_;
};

class FiberWaitQueue final : public net::Environment::WaitQueue {
 public:
  void wait(std::unique_lock<std::mutex>& lock,
            std::optional<std::chrono::nanoseconds> timeout) override {
    waiting_.push_back(current_fiber());
    lock.unlock();
    suspend(timeout ? std::optional(now() + to_time(*timeout)) : std::nullopt);
    lock.lock();
    std::erase(waiting_, current_fiber());
  }
  void notify_one() override {
    if (waiting_.empty()) return;
    wake(waiting_.front());
    waiting_.erase(waiting_.begin());
  }
  void notify_all() override {
    while (!waiting_.empty()) notify_one();
  }

 private:
  std::vector<Fiber*> waiting_;
};

}  // namespace

void advance_wall_clocks(Time amount) { wall_clock_at_start += amount; }

Process::Process(std::string host, Rng rng)
    : host_(std::move(host)),
      rng_(rng),
      uptime_(rng_.between(10, rng_.one_in(2) ? 100 : 10'000'000) * kSecond + rng_.below(kSecond)) {
}

Process& Process::start(const std::string& host, net::Task main) {
  static std::uint64_t started = 0;
  auto* const process = new Process(host, random_stream(fmt::format("process {}", ++started)));
  start_fiber(*process, [process, run = std::move(main)]() mutable {
    std::exchange(run, nullptr)();
    process->is_alive_ = false;
    Socket::close_all_of(*process);
  });
  return *process;
}

void Process::kill() {
  is_alive_ = false;
  Socket::close_all_of(*this);
  if (current_process() == this) suspend(std::nullopt);
}

void Process::resume() {
  is_paused_ = false;
  for (Fiber* fiber : std::exchange(paused_fibers_, {})) wake(fiber);
}

bool Process::admit(Fiber* fiber) {
  if (is_alive_ && is_paused_) paused_fibers_.push_back(fiber);
  return is_alive_ && !is_paused_;
}

std::int64_t Process::wall_time_us() {
  return static_cast<std::int64_t>(wall_clock_at_start + now()) + wall_clock_error_us_;
}

std::unique_ptr<Process::RunningThread> Process::start_thread(const std::string&, net::Task run) {
  return std::make_unique<FiberThread>(start_fiber(*this, std::move(run)));
}

net::ThreadId Process::current_thread() { return thread_id_of(current_fiber()); }

void Process::sleep_for(std::chrono::nanoseconds duration) { sleep(to_time(duration)); }

std::unique_ptr<Process::WaitQueue> Process::create_wait_queue() {
  return std::make_unique<FiberWaitQueue>();
}

}  // namespace andyx::simulation
