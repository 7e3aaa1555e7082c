#include "protocol/net/environment.h"

#include <cstdlib>

#include "protocol/net/local.h"
#include "protocol/net/system_environment.h"

namespace andyx::net {
namespace {

// It is never destroyed, because threads and static objects can still use it during exit.
union ImmortalEnvironment {
  constexpr ImmortalEnvironment() : system() {}
  ~ImmortalEnvironment() {}  // NOLINT(modernize-use-equals-default): that would delete it.
  SystemEnvironment system;
};

constinit ImmortalEnvironment default_environment;
constinit thread_local Environment* thread_environment = &default_environment.system;

}  // namespace

Environment& environment() { return *thread_environment; }

void set_environment(Environment& replacement) { thread_environment = &replacement; }

std::int64_t wall_time_us() {
  Environment& current = environment();
  const std::int64_t own_us = current.wall_time_us();
  const std::int64_t offset_us = current.agreed_clock_offset_us.load(std::memory_order_relaxed);
  if (offset_us == 0) return own_us;
  const std::int64_t agreed_us =
      offset_us + static_cast<std::int64_t>(current.boottime_ns() / 1'000);
  return std::abs(own_us - agreed_us) <= kClockToleranceUs ? own_us : agreed_us;
}

std::uint64_t monotonic_ns() { return environment().monotonic_ns(); }

std::uint64_t boottime_ns() { return environment().boottime_ns(); }

Result<std::unique_ptr<Loop>> Loop::create(std::uint32_t mailbox_messages) {
  return environment().create_loop(mailbox_messages);
}

Result<AddressClaim> claim_address(const Address& address) {
  return environment().claim_address(address);
}

Result<std::unique_ptr<Listener>> listen(Loop& loop, const Address& address, OnAccept on_accept) {
  return environment().listen(loop, address, std::move(on_accept));
}

Result<std::unique_ptr<Listener>> listen_to_owner(Loop& loop, const std::string& path,
                                                  OnAccept on_accept) {
  return environment().listen_to_owner(loop, path, std::move(on_accept));
}

std::unique_ptr<Connecting> connect(Loop& loop, const Address& address, std::uint32_t timeout_ms,
                                    OnConnected done) {
  return environment().connect(loop, address, timeout_ms, std::move(done));
}

Result<std::pair<LooseConnection, LooseConnection>> loose_pair() {
  return environment().loose_pair();
}

Result<std::unique_ptr<Connection>> take_over(Loop& loop, LooseConnection loose) {
  auto connection = environment().take_over(loop, loose.fd_, std::move(loose.unread));
  if (connection) loose.fd_ = -1;
  return connection;
}

}  // namespace andyx::net
