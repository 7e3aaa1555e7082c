// Threads and waiting, in the caller's environment (environment.h). They replace their counterparts
// in the standard library, which a simulator cannot control. std::mutex needs no replacement, but a
// thread must not sleep, wait or use storage while it holds one.
#pragma once

#include <cassert>
#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "protocol/net/environment.h"

namespace andyx::net {

using Instant = std::chrono::steady_clock::time_point;

inline Instant steady_now() { return Instant(std::chrono::nanoseconds(monotonic_ns())); }
inline void sleep_for(std::chrono::nanoseconds duration) { environment().sleep_for(duration); }
inline ThreadId current_thread() { return environment().current_thread(); }

// The destructor joins the thread.
class Thread {
 public:
  Thread() = default;
  explicit Thread(Task run) : Thread({}, std::move(run)) {}
  Thread(const std::string& name, Task run)
      : running_(environment().start_thread(name, std::move(run))) {}
  Thread(Thread&&) noexcept = default;
  Thread& operator=(Thread&& other) noexcept {
    assert(!joinable());
    running_ = std::move(other.running_);
    return *this;
  }
  ~Thread() { join(); }

  bool joinable() const { return running_ != nullptr; }
  ThreadId id() const { return running_ ? running_->id() : ThreadId{}; }
  void detach() { running_.reset(); }
  // Does nothing if the thread is not joinable.
  void join() {
    if (running_) running_->join();
    running_.reset();
  }

 private:
  std::unique_ptr<Environment::RunningThread> running_;
};

// A condition variable. The waits with a time limit return the last result of `is_ready`.
class Condition {
 public:
  using Lock = std::unique_lock<std::mutex>;

  void notify_one() { queue_->notify_one(); }
  void notify_all() { queue_->notify_all(); }

  void wait(Lock& lock, auto is_ready) {
    while (!is_ready()) queue_->wait(lock, std::nullopt);
  }
  bool wait_until(Lock& lock, Instant deadline, auto is_ready) {
    while (!is_ready()) {
      const Instant now = steady_now();
      if (now >= deadline) return false;
      queue_->wait(lock, deadline - now);
    }
    return true;
  }
  bool wait_for(Lock& lock, std::chrono::nanoseconds timeout, auto is_ready) {
    return wait_until(lock, steady_now() + timeout, is_ready);
  }

 private:
  std::unique_ptr<Environment::WaitQueue> queue_ = environment().create_wait_queue();
};

// A value that one thread sets once and another one waits for. Copies share the value, so either
// side can end first. Unlike with std::promise, destroying a copy does not end the wait.
template <typename T = std::monostate>
class Promise {
 public:
  void set(T value = {}) const {
    const std::shared_ptr<State> state = state_;  // the waiter may destroy this object
    {
      const std::lock_guard lock(state->mutex);
      assert(!state->value.has_value());
      state->value.emplace(std::move(value));
    }
    state->changed.notify_all();
  }

  // Waits for the value, and moves it out.
  T get() const {
    std::unique_lock lock(state_->mutex);
    state_->changed.wait(lock, [this] { return state_->value.has_value(); });
    return std::move(*state_->value);
  }
  // These return whether the value is set.
  bool wait_until(Instant deadline) const {
    std::unique_lock lock(state_->mutex);
    return state_->changed.wait_until(lock, deadline, [this] { return state_->value.has_value(); });
  }
  bool wait_for(std::chrono::nanoseconds timeout) const {
    return wait_until(steady_now() + timeout);
  }

 private:
  struct State {
    std::mutex mutex;
    Condition changed;
    std::optional<T> value;
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace andyx::net
