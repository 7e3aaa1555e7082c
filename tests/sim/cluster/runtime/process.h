// A simulated process: the environment of a server or a client. Its threads, which it starts with
// net::Thread, are fibers. A process is never destroyed.
#pragma once

#include <string>
#include <vector>

#include "protocol/net/environment.h"
#include "tests/sim/cluster/runtime/scheduler.h"

namespace andyx::simulation {

// Moves the wall clock of every host forward.
void advance_wall_clocks(Time amount);

class Process final : public net::Environment {
 public:
  // Runs `main` on `host`, which is the host name in addresses. The process ends with `main`.
  static Process& start(const std::string& host, net::Task main);

  const std::string& host() const { return host_; }
  bool is_alive() const { return is_alive_; }
  bool is_paused() const { return is_paused_; }

  // Works like kill -9: no thread runs again, nothing is destroyed, and the sockets are closed. It
  // does not return if the process kills itself.
  void kill();
  // Works like SIGSTOP and SIGCONT. The clocks go on, and the sockets still receive.
  void pause() { is_paused_ = true; }
  void resume();
  void set_wall_clock_error_us(std::int64_t error_us) { wall_clock_error_us_ = error_us; }

  // Returns whether one of its fibers can run now. Otherwise, resume() wakes the fiber.
  bool admit(Fiber* fiber);

  std::int64_t wall_time_us() override;
  std::uint64_t monotonic_ns() override { return (uptime_ + now()) * 1'000; }
  std::uint64_t boottime_ns() override { return monotonic_ns(); }
  std::uint64_t thread_cpu_ns() override { return 0; }
  net::ResourceUsage usage() override { return {}; }
  std::uint64_t random() override { return rng_.next(); }

  std::unique_ptr<RunningThread> start_thread(const std::string& name, net::Task run) override;
  net::ThreadId current_thread() override;
  void sleep_for(std::chrono::nanoseconds duration) override;
  std::unique_ptr<WaitQueue> create_wait_queue() override;

  // These are defined in loop.cc, connection.cc and connecting.cc.
  Result<std::unique_ptr<net::Loop>> create_loop(std::uint32_t mailbox_messages) override;
  Result<net::AddressClaim> claim_address(const net::Address& address) override;
  Result<std::unique_ptr<net::Listener>> listen(net::Loop& loop, const net::Address& address,
                                                net::OnAccept on_accept) override;
  Result<std::unique_ptr<net::Listener>> listen_to_owner(net::Loop& loop, const std::string& path,
                                                         net::OnAccept on_accept) override;
  std::unique_ptr<net::Connecting> connect(net::Loop& loop, const net::Address& address,
                                           std::uint32_t timeout_ms,
                                           net::OnConnected done) override;
  Result<std::pair<net::LooseConnection, net::LooseConnection>> loose_pair() override;
  Result<std::unique_ptr<net::Connection>> take_over(net::Loop& loop, int socket,
                                                     SharedBytes unread) override;
  void close_socket(int socket) override;

 private:
  Process(std::string host, Rng rng);

  std::string host_;
  Rng rng_;
  Time uptime_;  // when the run began
  std::int64_t wall_clock_error_us_ = 0;
  bool is_alive_ = true, is_paused_ = false;
  std::vector<Fiber*> paused_fibers_;
};

}  // namespace andyx::simulation
