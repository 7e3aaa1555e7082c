// A blocking client of the line protocol.
#pragma once

#include <doctest/doctest.h>
#include <unistd.h>

#include <string>

#include "tests/plain_socket.h"

namespace andyx::server::test {

class LineClient {
 public:
  explicit LineClient(std::uint16_t port) { REQUIRE(socket_.connect(port)); }

  std::string next() {
    std::string line;
    for (char c = 0; ::read(socket_.fd(), &c, 1) == 1 && c != '\n';) line += c;
    return line;
  }
  std::string ask(const std::string& line) {
    REQUIRE(socket_.send(line + "\n"));
    return next();
  }

 private:
  andyx::test::PlainSocket socket_;
};

}  // namespace andyx::server::test
