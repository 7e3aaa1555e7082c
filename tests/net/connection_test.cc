#include <algorithm>
#include <numeric>
#include <string>
#include <utility>

#include "tests/net/net_fixture.h"

namespace andyx::net {
namespace {

// Collects what it receives, in portions of a size that the test chooses. Used on its loop.
struct ByteEnd final : ConnectionHandler {
  std::unique_ptr<Connection> connection;
  std::vector<std::uint8_t> portion = std::vector<std::uint8_t>(7);
  std::string received;
  std::size_t largest = 0, resumed_at = 0;
  int resumed = 0;
  std::function<void()> told = [] {};

  void own(std::unique_ptr<Connection> made) {
    connection = std::move(made);
    connection->set_handler(this);
  }
  std::span<std::uint8_t> receive_buffer(Connection&) override { return portion; }
  void on_received(Connection&, std::size_t n) override {
    received.append(portion.begin(), portion.begin() + static_cast<std::ptrdiff_t>(n));
    largest = std::max(largest, n);
    told();
  }
  void on_resumed(Connection&) override {
    ++resumed;
    resumed_at = received.size();
  }
  void on_writable(Connection&) override {}
  void on_closed(Connection&, const Error&) override {}
};

SharedBytes bytes_of(std::string_view text) {
  return SharedBytes::copy_of({reinterpret_cast<const std::uint8_t*>(text.data()), text.size()});
}

struct BytePair : ConnectedEnds<ByteEnd> {
  void say(std::string_view text) {
    client_loop.on(
        [&] { client.connection->send({.head = bytes_of(text), .body = {}, .tail = {}}); });
  }
};

}  // namespace

TEST_CASE("pieces arrive as one stream, in the memory that the handler names") {
  BytePair pair;
  Slot<bool> all;
  pair.server.told = [&] {
    if (pair.server.received.size() == 26) all.put(true);
  };
  pair.open();
  pair.client_loop.on([&] {
    pair.client.connection->send(
        {.head = bytes_of("abc"), .body = {bytes_of("defghijk"), {}, bytes_of("l")}, .tail = {}});
    pair.client.connection->send({.head = {}, .body = {}, .tail = bytes_of("mnopqrstuvwxyz")});
  });
  all.take();
  CHECK(pair.server.received == "abcdefghijklmnopqrstuvwxyz");
  CHECK(pair.server.largest <= pair.server.portion.size());
}

TEST_CASE("after a pause the handler is told before it receives more") {
  BytePair pair;
  Slot<bool> paused, all;
  pair.server.told = [&] {
    if (pair.server.received.size() == 7) {
      pair.server.connection->pause_reading();
      paused.put(true);
    }
    if (pair.server.received.size() == 10) all.put(true);
  };
  pair.open();
  pair.say("0123456789");
  paused.take();
  pair.server_loop.on([] {});
  CHECK(pair.server_loop.on([&] { return pair.server.received; }) == "0123456");
  pair.server_loop.on([&] { pair.server.connection->resume_reading(); });
  all.take();
  CHECK(pair.server.received == "0123456789");
  CHECK(pair.server.resumed == 1);
  CHECK(pair.server.resumed_at == 7);
}

TEST_CASE("what a handler has left unread is the first that the next one receives") {
  bool pauses = false;
  SUBCASE("at once") {}
  SUBCASE("or after a pause that it begins with") { pauses = true; }
  BytePair pair;
  Slot<bool> some, all;
  pair.server.told = [&] {
    if (pair.server.received == "0123") {
      pair.server.connection->pause_reading();
      some.put(true);
    }
  };
  pair.open();
  pair.say("0123");
  some.take();
  pair.say("456789");  // waits in the socket
  LoopThread other_loop;
  ByteEnd next;
  next.portion.resize(2);
  next.told = [&] {
    if (next.received.size() == 9) all.put(true);
  };
  auto loose = pair.server_loop.on([&] {
    auto made = pair.server.connection->let_go();
    pair.server.connection.reset();
    return std::make_shared<LooseConnection>(std::move(made.value()));
  });
  loose->unread = bytes_of("123");
  other_loop.on([&] {
    next.own(take_over(other_loop.loop(), std::move(*loose)).value());
    if (pauses) next.connection->pause_reading();
  });
  if (pauses) {
    CHECK(other_loop.on([&] { return next.received; }).empty());
    other_loop.on([&] { next.connection->resume_reading(); });
  }
  all.take();
  CHECK(next.received == "123456789");
  other_loop.on([&] { next.connection.reset(); });
  other_loop.stop();
}

}  // namespace andyx::net
