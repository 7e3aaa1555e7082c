// A blocking TCP socket for IPv4 without an event loop, which does only what a test tells it to.
#pragma once

#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <sys/socket.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/base/file_descriptor.h"

namespace andyx::test {

inline sockaddr_in ipv4_address(std::uint16_t port, const std::string& host = "127.0.0.1") {
  sockaddr_in address{.sin_family = AF_INET, .sin_port = htons(port)};
  ::inet_pton(AF_INET, host.c_str(), &address.sin_addr);
  return address;
}

class PlainSocket {
 public:
  PlainSocket() : PlainSocket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {}
  explicit PlainSocket(int fd) : fd_(fd) { REQUIRE(fd >= 0); }

  [[nodiscard]] int fd() const { return fd_.get(); }
  [[nodiscard]] std::uint16_t port() const {
    sockaddr_in address{};
    socklen_t size = sizeof address;
    REQUIRE(::getsockname(fd(), reinterpret_cast<sockaddr*>(&address), &size) == 0);
    return ntohs(address.sin_port);
  }
  void set_option(int option, int value = 1, int level = SOL_SOCKET) const {
    REQUIRE(::setsockopt(fd(), level, option, &value, sizeof value) == 0);
  }

  // These return whether they succeeded. Port 0 lets the kernel choose one.
  [[nodiscard]] bool bind(std::uint16_t at, const std::string& host = "127.0.0.1") const {
    const sockaddr_in address = ipv4_address(at, host);
    return ::bind(fd(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  }
  [[nodiscard]] bool connect(std::uint16_t to, const std::string& host = "127.0.0.1") const {
    const sockaddr_in address = ipv4_address(to, host);
    return ::connect(fd(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  }
  [[nodiscard]] bool listen(int backlog) const { return ::listen(fd(), backlog) == 0; }
  [[nodiscard]] bool send(std::string_view bytes) const {
    return std::cmp_equal(::send(fd(), bytes.data(), bytes.size(), MSG_NOSIGNAL), bytes.size());
  }

  [[nodiscard]] PlainSocket accept() const { return PlainSocket(::accept(fd(), nullptr, nullptr)); }
  void close() { fd_ = {}; }

 private:
  FileDescriptor fd_;
};

}  // namespace andyx::test
