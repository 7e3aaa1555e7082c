// The environment of the operating system. The uv_*.cc files define its loops and sockets.
#pragma once

#include "protocol/net/environment.h"

namespace andyx::net {

class SystemEnvironment final : public Environment {
 public:
  std::int64_t wall_time_us() override;
  std::uint64_t monotonic_ns() override;
  std::uint64_t boottime_ns() override;
  std::uint64_t thread_cpu_ns() override;
  ResourceUsage usage() override;
  std::uint64_t random() override;

  std::unique_ptr<RunningThread> start_thread(const std::string& name, Task run) override;
  ThreadId current_thread() override;
  void sleep_for(std::chrono::nanoseconds duration) override;
  std::unique_ptr<WaitQueue> create_wait_queue() override;

  Result<std::unique_ptr<Loop>> create_loop(std::uint32_t mailbox_messages) override;
  Result<AddressClaim> claim_address(const Address& address) override;
  Result<std::unique_ptr<Listener>> listen(Loop& loop, const Address& address,
                                           OnAccept on_accept) override;
  Result<std::unique_ptr<Listener>> listen_to_owner(Loop& loop, const std::string& path,
                                                    OnAccept on_accept) override;
  std::unique_ptr<Connecting> connect(Loop& loop, const Address& address, std::uint32_t timeout_ms,
                                      OnConnected done) override;
  Result<std::pair<LooseConnection, LooseConnection>> loose_pair() override;
  Result<std::unique_ptr<Connection>> take_over(Loop& loop, int socket,
                                                SharedBytes unread) override;
  void close_socket(int socket) override;
};

}  // namespace andyx::net
