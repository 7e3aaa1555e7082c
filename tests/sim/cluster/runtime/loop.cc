#include "tests/sim/cluster/runtime/loop.h"

#include <cassert>

#include "tests/sim/cluster/runtime/process.h"

namespace andyx::simulation {
namespace {

constexpr int kEndOfTurnRounds = 8;
constexpr Time kLongestTurn = 30;

void run_all(std::vector<net::Task>& tasks) {
  for (net::Task& task : std::exchange(tasks, {})) std::exchange(task, nullptr)();
}

}  // namespace

class SimulatedLoop::SimulatedTimer final : public Timer {
 public:
  explicit SimulatedTimer(Reference loop) : loop_(std::move(loop)) {}
  // As with libuv, what the callback has captured lives until the end of the turn.
  ~SimulatedTimer() override {
    stop();
    if (*loop_ != nullptr && fire_) (*loop_)->closed_.emplace_back([fire = std::move(fire_)] {});
  }

  void start(std::uint64_t after_ms, std::uint64_t repeat_ms, std::function<void()> fire) override {
    if (*loop_ == nullptr) return;
    (*loop_)->update_time();
    repeat_ms_ = repeat_ms;
    schedule(after_ms);
    fire_ = std::make_shared<std::function<void()>>(std::move(fire));
  }
  void stop() override {
    if (*loop_ != nullptr) (*loop_)->timers_.erase(key_);
  }
  void expire() {
    if (repeat_ms_ == 0)
      stop();
    else
      schedule(repeat_ms_);
    const auto fire = fire_;  // it may restart or destroy this timer
    (*fire)();
  }

 private:
  void schedule(std::uint64_t after_ms) {
    constexpr std::uint64_t kNeverMs = std::uint64_t{1} << 40;
    stop();
    SimulatedLoop& loop = **loop_;
    key_ = {loop.now_ms_ + std::min(after_ms, kNeverMs), ++loop.started_timers_};
    loop.timers_.emplace(key_, this);
  }

  Reference loop_;
  TimerKey key_;
  std::uint64_t repeat_ms_ = 0;
  std::shared_ptr<std::function<void()>> fire_;
};

Result<std::unique_ptr<net::Loop>> Process::create_loop(std::uint32_t mailbox_messages) {
  return std::make_unique<SimulatedLoop>(*this, mailbox_messages);
}

SimulatedLoop::SimulatedLoop(Process& process, std::uint32_t mailbox_messages)
    : process_(process), mailbox_messages_(mailbox_messages), rng_(process.random(), 0) {
  update_time();
}

void SimulatedLoop::run() {
  fiber_ = current_fiber();
  while (!is_refusing_) {
    run_timers();
    run_end_of_turn();
    poll();
    run_end_of_turn();
    run_all(closed_);
  }
  close_everything();
}

void SimulatedLoop::stop() {
  is_stopping_ = true;
  post([] {});
}

bool SimulatedLoop::post(net::Task task) {
  if (is_refusing_) return false;
  if (mailbox_.empty()) add_event([this] { run_mailbox(); });
  mailbox_.push_back(std::move(task));
  return true;
}

std::unique_ptr<net::Loop::Timer> SimulatedLoop::timer() {
  return std::make_unique<SimulatedTimer>(self_);
}

void SimulatedLoop::at_end_of_turn(net::Task task) {
  assert(on_loop_thread());
  end_of_turn_.push_back(std::move(task));
}

void SimulatedLoop::add_event(net::Task handle) {
  events_.push_back(std::move(handle));
  net::Task& other = events_[rng_.below(events_.size())];
  if (&other != &events_.back()) other.swap(events_.back());
  wake(fiber_);
}

void SimulatedLoop::remove_socket(int descriptor, net::Task closed) {
  sockets_.erase(descriptor);
  closed_.push_back(std::move(closed));
}

void SimulatedLoop::update_time() { now_ms_ = process_.monotonic_ns() / 1'000'000; }

void SimulatedLoop::run_timers() {
  update_time();
  const TimerKey last{now_ms_, started_timers_};
  while (!timers_.empty() && timers_.begin()->first <= last) timers_.begin()->second->expire();
}

void SimulatedLoop::run_end_of_turn() {
  for (int round = 0; round < kEndOfTurnRounds && !end_of_turn_.empty(); ++round)
    run_all(end_of_turn_);
}

// Every turn takes some time, so that a loop that is always busy does not stop the clock.
void SimulatedLoop::poll() {
  std::optional<Time> deadline = now() + rng_.between(1, kLongestTurn);
  if (events_.empty() && end_of_turn_.empty() && closed_.empty()) {
    const Time local_now = process_.monotonic_ns() / 1'000;
    if (timers_.empty())
      deadline.reset();
    else
      *deadline += std::max(timers_.begin()->first.first * kMs, local_now) - local_now;
  }
  suspend(deadline);
  update_time();
  // After SIGCONT, epoll_wait fails with EINTR, and libuv runs the overdue timers before it reads
  // what has arrived meanwhile. After other stalls, it can read first.
  if (deadline && now() > *deadline + kMs && rng_.one_in(2)) run_timers();
  run_all(events_);
}

void SimulatedLoop::run_mailbox() {
  run_all(mailbox_);
  if (!is_stopping_) return;
  is_refusing_ = true;
  run_all(mailbox_);
}

void SimulatedLoop::close_everything() {
  is_refusing_ = true;
  while (!sockets_.empty()) sockets_.extract(sockets_.begin()).mapped()();
  *self_ = nullptr;
  run_all(closed_);
  events_.clear();
  end_of_turn_.clear();
}

}  // namespace andyx::simulation
