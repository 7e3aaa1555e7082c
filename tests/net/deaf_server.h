// Listens and never accepts; its backlog is filled, so that connecting to it hangs.
#pragma once

#include <doctest/doctest.h>
#include <sys/socket.h>

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/net/tcp.h"
#include "tests/plain_socket.h"

namespace andyx::net {

class DeafServer {
 public:
  explicit DeafServer(const Address& address = {"127.0.0.1", 0}) : host_(address.host) {
    socket_.set_option(SO_REUSEADDR);  // The port can be a HeldPort.
    REQUIRE((socket_.bind(address.port, host_) && socket_.listen(0)));
    for (int i = 0; i < 8; ++i) {
      fillers_.emplace_back(::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0));
      static_cast<void>(fillers_.back().connect(port(), host_));
    }
  }
  std::uint16_t port() const { return socket_.port(); }
  Address address() const { return {host_, port()}; }

 private:
  const std::string host_;
  andyx::test::PlainSocket socket_;
  std::vector<andyx::test::PlainSocket> fillers_;
};

}  // namespace andyx::net
