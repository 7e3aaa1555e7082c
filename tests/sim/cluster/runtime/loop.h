// An event loop on a fiber. A turn has the same phases as in protocol/net/uv_loop.cc: timers, then
// the mailbox and the sockets in random order, and then the callbacks of closed connections.
#pragma once

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "protocol/net/loop.h"
#include "tests/sim/cluster/runtime/scheduler.h"

namespace andyx::simulation {

class SimulatedLoop final : public net::Loop {
 public:
  // Timers, listeners and connections can outlive their loop. This points to null once it has
  // stopped.
  using Reference = std::shared_ptr<SimulatedLoop*>;
  static Reference reference_to(net::Loop& loop) { return static_cast<SimulatedLoop&>(loop).self_; }

  SimulatedLoop(Process& process, std::uint32_t mailbox_messages);
  ~SimulatedLoop() override { close_everything(); }

  void run() override;
  void stop() override;
  bool try_post(net::Task task) override {
    return mailbox_.size() < mailbox_messages_ && post(std::move(task));
  }
  bool post(net::Task task) override;
  std::uint32_t queued() const override { return mailbox_.size(); }
  bool on_loop_thread() const override { return current_fiber() == fiber_; }
  std::uint64_t now_ms() const override { return now_ms_; }
  std::unique_ptr<Timer> timer() override;
  void at_end_of_turn(net::Task task) override;
  void stay_awake(std::uint32_t) override {}

  // Adds the handler of a socket event. It can be called outside of all fibers.
  void add_event(net::Task handle);
  // Registers what closes a socket if the loop stops.
  void add_socket(int descriptor, net::Task close) { sockets_[descriptor] = std::move(close); }
  // Removes it, and calls `closed` at the end of the turn.
  void remove_socket(int descriptor, net::Task closed);

 private:
  class SimulatedTimer;
  using TimerKey = std::pair<std::uint64_t, std::uint64_t>;  // the time, and the order of starting

  void update_time();
  void run_timers();
  void run_end_of_turn();
  void poll();
  void run_mailbox();
  void close_everything();

  Process& process_;
  const std::uint32_t mailbox_messages_;
  Rng rng_;
  Reference self_ = std::make_shared<SimulatedLoop*>(this);
  Fiber* fiber_ = current_fiber();
  std::uint64_t now_ms_ = 0, started_timers_ = 0;
  std::map<TimerKey, SimulatedTimer*> timers_;
  std::map<int, net::Task> sockets_;
  std::vector<net::Task> mailbox_, events_, end_of_turn_, closed_;
  bool is_stopping_ = false, is_refusing_ = false;
};

}  // namespace andyx::simulation
