// Waits in virtual time, for the test cases that main.cc runs. They block the calling fiber.
#pragma once

#include <doctest/doctest.h>

#include <functional>
#include <string>

#include "protocol/net/threads.h"
#include "tests/sim/cluster/runtime/process.h"
#include "tests/sim/cluster/runtime/socket.h"

namespace andyx::server::testing {

// Returns false if `condition` is still false after 30 seconds.
[[nodiscard]] inline bool wait_until(const std::function<bool()>& condition) {
  using namespace simulation;
  for (const Time end = now() + 30 * kSecond; !condition(); simulation::sleep(2 * kMs)) {
    if (now() >= end) return false;
  }
  return true;
}

// Runs `work` on the loop, and returns when it is done.
inline void run_and_wait(net::Loop& loop, const std::function<void()>& work) {
  const net::Promise<> done;
  loop.post([&] {
    work();
    done.set();
  });
  done.get();
}

// A client's TCP connection. An operation that cannot complete fails the test case.
class BlockingSocket {
 public:
  explicit BlockingSocket(const net::Address& address)
      : socket_(simulation::Socket::connect(*simulation::current_process(), address)) {
    REQUIRE(wait_until([&] { return socket_.is_connected(); }));
  }
  BlockingSocket(const BlockingSocket&) = delete;
  ~BlockingSocket() { socket_.close(); }

  void send(std::string_view bytes) {
    REQUIRE(wait_until([&] {
      bytes.remove_prefix(socket_.write(bytes));
      return bytes.empty();
    }));
  }
  void receive(std::span<std::uint8_t> into) {
    REQUIRE(wait_until([&] {
      into = into.subspan(socket_.read(into));
      return into.empty();
    }));
  }

 private:
  simulation::Socket& socket_;
};

}  // namespace andyx::server::testing
