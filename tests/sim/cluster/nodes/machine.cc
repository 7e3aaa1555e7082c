#include "tests/sim/cluster/nodes/machine.h"

#include "protocol/net/threads.h"
#include "server/app/server.h"
#include "tests/sim/cluster/runtime/history.h"
#include "tests/sim/cluster/runtime/network.h"

namespace andyx::simulation {

Machine::Machine(server::Config config, bool may_fail)
    : config_(std::move(config)), may_fail_(may_fail), disk_(Disk::create(config_.data_dir)) {}

void Machine::kill() {
  ++holds_;
  end_process(Disk::Unsynced::kKeep);
}

void Machine::cut_power() {
  ++holds_;
  network::set_power(host(), false);
  end_process(Disk::Unsynced::kLose);
}

void Machine::stop() {
  constexpr Time kStopTimeout = 15 * kSecond;
  if (main_thread_ == nullptr) return kill();
  ++holds_;
  if (node_ != nullptr) stopped_incarnation_ = node_->incarnation;
  wake(main_thread_);
  if (eventually(kStopTimeout, [this] { return process_ == nullptr; })) return;
  if (!may_fail_) violation("stop-hangs", "node {} does not stop", id());
  end_process(Disk::Unsynced::kKeep);
}

void Machine::release() {
  assert(holds_ > 0);
  --holds_;
  start_if_released();
}

void Machine::set_clock_error_us(std::int64_t error_us) {
  clock_error_us_ = error_us;
  if (process_ != nullptr) process_->set_wall_clock_error_us(error_us);
}

void Machine::start_if_released() {
  if (holds_ > 0 || process_ != nullptr) return;
  network::set_power(host(), true);
  process_ = &Process::start(host(), [this] {
    current_process()->set_wall_clock_error_us(clock_error_us_);
    run_server();
    end_process(Disk::Unsynced::kKeep);
  });
}

void Machine::run_server() {
  auto started = server::Server::start(config_, disk_);
  if (!started) {
    if (!may_fail_ && !is_leaving_) violation("start-failed", "{}", started.error().message);
    note("the start failed with {}: {}", started.error().name(), started.error().message);
    count("node.failed-starts");
    return after(kSecond, [this] { start_if_released(); });
  }
  note("ready");
  count("node.starts");
  server::Server& running = **started;
  node_ = &running.node();
  if (!incarnations_.insert(node_->incarnation).second)
    violation("incarnation-repeated", "two processes of node {} have the same one", id());
  main_thread_ = current_fiber();
  // There are no signals, so wait_for_end() returns only if the node ends by itself.
  bool has_ended = false;
  net::Thread([&] {
    running.wait_for_end();
    has_ended = true;
    wake(main_thread_);
  }).detach();
  while (holds_ == 0 && !has_ended) suspend(std::nullopt);
  stopping_node_ = std::exchange(node_, nullptr);
  const Status stopped = running.stop();
  if (!may_fail_ && (!stopped || (has_ended && !is_leaving_)))
    violation("node-failed", "storage has stopped");
  note("stopped");
  if (has_ended) count("node.automatic-restarts");
  after(kMs, [this] { start_if_released(); });
  // The other thread still refers to the server, so the process must end before that is destroyed.
  end_process(Disk::Unsynced::kKeep);
}

// Does not return if it is called in that process.
void Machine::end_process(Disk::Unsynced unsynced) {
  node_ = stopping_node_ = nullptr;
  main_thread_ = nullptr;
  disk_->crash(unsynced);
  if (process_ != nullptr) std::exchange(process_, nullptr)->kill();
}

}  // namespace andyx::simulation
