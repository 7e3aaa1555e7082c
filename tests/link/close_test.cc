#include <sys/socket.h>
#include <unistd.h>

#include <utility>

#include "tests/link/link_fixture.h"
#include "tests/plain_socket.h"

namespace andyx::link {
namespace {

using test::PlainSocket;

void send_frame(const PlainSocket& socket, const frame::OutFrame& frame) {
  REQUIRE(socket.send({reinterpret_cast<const char*>(frame.head.data()), frame.head.size()}));
}

std::size_t read_to_the_end(const PlainSocket& socket) {
  std::vector<char> bytes(std::size_t{64} * 1024);
  std::size_t all = 0;
  for (ssize_t got; (got = ::read(socket.fd(), bytes.data(), bytes.size())) > 0;) {
    all += static_cast<std::size_t>(got);
  }
  return all;
}

// The other end of raw sockets.
struct Served {
  LoopThread loop;
  End end;
  Slot<bool> ended;  // for peer_ended
  std::unique_ptr<Listener> listener;
  std::uint16_t port;

  Served() {
    port = loop.on([&] {
      listener = listen(loop.loop(), {"127.0.0.1", 0}, [&](std::unique_ptr<net::Connection> made) {
                   end.own(std::move(made));
                 }).value();
      return listener->port();
    });
  }
  ~Served() {
    loop.on([&] { listener.reset(); });
    loop.stop();
  }
};

}  // namespace

TEST_CASE("close with linger delivers what was queued, and both ends learn of it once") {
  constexpr int kFrames = 64;
  Pair pair;
  int received = 0;
  pair.server.frame = [&](SharedBytes) { ++received; };
  pair.open();
  pair.client_loop.on([&] {
    for (int i = 0; i < kFrames; ++i) pair.client.connection->send(numbered_frame(i, 256 * 1024));
    pair.client.connection->close(30'000, Error{ErrorCode::kShuttingDown, "done"});
    CHECK(pair.client.closed_calls == 0);  // never from within close()
  });
  const auto at_server = pair.server.closed.take();
  CHECK(at_server.code == ErrorCode::kConnectionLost);
  CHECK(received == kFrames);
  const auto at_client = pair.client.closed.take();
  CHECK(at_client.code == ErrorCode::kShuttingDown);
  CHECK(at_client.message == "done");
  CHECK(pair.client_loop.on([&] { return pair.client.closed_calls; }) == 1);
  CHECK(pair.server_loop.on([&] { return pair.server.closed_calls; }) == 1);
}

TEST_CASE("the last word arrives although the peer is still sending") {
  Pair pair;
  Slot<std::uint64_t> last_word;
  pair.client.frame = [&](SharedBytes bytes) { last_word.put(number_of(bytes)); };
  pair.server.frame = [&](SharedBytes) {
    pair.server.connection->send(numbered_frame(4711, 64));
    pair.server.connection->close(30'000, Error{ErrorCode::kBadFrame, "enough"});
  };
  pair.open();
  pair.client_loop.on([&] {
    for (int i = 0; i < 16; ++i) pair.client.connection->send(numbered_frame(i, 1024 * 1024));
  });
  CHECK(last_word.take() == 4711);
  CHECK(pair.client.closed.take().code == ErrorCode::kConnectionLost);
  CHECK(pair.server.closed.take().code == ErrorCode::kBadFrame);
}

TEST_CASE("the last word of a peer that has reset the connection is still read") {
  bool pauses = false;
  SUBCASE("by one that reads on") {}
  SUBCASE("but not by one that pauses, which is closed at once") { pauses = true; }
  const PlainSocket listener;
  REQUIRE((listener.bind(0) && listener.listen(1)));

  Slot<std::uint64_t> last_word;
  Slot<bool> connected;
  End client;
  std::unique_ptr<Connecting> connecting;
  client.frame = [&](SharedBytes bytes) { last_word.put(number_of(bytes)); };
  LoopThread loop;
  loop.on([&] {
    connecting = connect(loop.loop(), {"127.0.0.1", listener.port()}, 10'000, [&](auto made) {
      REQUIRE(made.has_value());
      client.own(std::move(*made));
      client.connection->send(numbered_frame(1, 64));
      connected.put(true);
    });
  });
  connected.take();
  PlainSocket server = listener.accept();
  char unread;
  REQUIRE(::recv(server.fd(), &unread, 1, MSG_PEEK) == 1);
  loop.on([&] {
    // With bytes unread it closes by a reset. Frames of such a size are written at once.
    send_frame(server, numbered_frame(4711, 64));
    server.close();
    for (int i = 0; i < 3; ++i) client.connection->send(numbered_frame(2, 256 * 1024));
    if (pauses) client.connection->pause_reading();
  });
  CHECK(client.closed.take().code == ErrorCode::kConnectionLost);
  REQUIRE(last_word.empty() == pauses);
  if (!pauses) CHECK(last_word.take() == 4711);
  loop.stop();
}

TEST_CASE("a peer that has said all still gets the whole last word") {
  constexpr std::size_t kLastWordBytes = 8 * limits::kMiB;  // more than the sockets take
  LoopThread loop;
  End server;
  std::unique_ptr<Listener> listener;
  Slot<bool> accepted;
  server.frame = [&](SharedBytes) {
    server.connection->send(numbered_frame(4711, kLastWordBytes));
    server.connection->close(30'000, Error{ErrorCode::kBadFrame, "enough"});
  };
  const auto port = loop.on([&] {
    listener = listen(loop.loop(), {"127.0.0.1", 0}, [&](std::unique_ptr<net::Connection> made) {
                 server.own(std::move(made));
                 accepted.put(true);
               }).value();
    return listener->port();
  });
  PlainSocket client;
  client.set_option(SO_RCVBUF, 64 * 1024);
  REQUIRE(client.connect(port));
  send_frame(client, numbered_frame(1, 64));
  REQUIRE(::shutdown(client.fd(), SHUT_WR) == 0);
  accepted.take();
  // Turns of the loop: it has seen the end before anything is read here.
  for (int turn = 0; turn < 20; ++turn) loop.on([] {});
  CHECK(read_to_the_end(client) == kLastWordBytes);
  CHECK(server.closed.take().code == ErrorCode::kBadFrame);
  loop.on([&] { listener.reset(); });
  loop.stop();
}

TEST_CASE("who has ended its side gets what is said later, where the handler stays for it") {
  constexpr std::size_t kAnswerBytes = 8 * limits::kMiB;  // more than the sockets take
  Served served;
  int asked = 0;
  served.end.peer_ended = [&] {
    ++asked;
    served.end.connection->pause_reading();  // as for back-pressure; there is nothing to read
    served.end.connection->resume_reading();
    served.ended.put(true);
    return true;
  };
  PlainSocket client;
  REQUIRE(client.connect(served.port));
  send_frame(client, numbered_frame(1, 64));
  REQUIRE(::shutdown(client.fd(), SHUT_WR) == 0);
  served.ended.take();
  served.loop.on([&] { served.end.connection->send(numbered_frame(2, kAnswerBytes)); });
  served.loop.on(
      [&] { served.end.connection->close(30'000, Error{ErrorCode::kConnectionLost, "answered"}); });
  CHECK(read_to_the_end(client) == kAnswerBytes);
  CHECK(served.end.closed.take().message == "answered");
  CHECK(served.loop.on([&] { return asked; }) == 1);
}

TEST_CASE("a peer that has gone altogether is found out by the next word to it") {
  Served served;
  served.end.peer_ended = [&] {
    served.ended.put(true);
    return true;
  };
  PlainSocket client;
  REQUIRE(client.connect(served.port));
  client.close();
  served.ended.take();
  while (served.loop.on([&] {
    if (served.end.closed_calls == 0) served.end.connection->send(numbered_frame(1, 64));
    return served.end.closed_calls == 0;
  })) {
  }
  CHECK(served.end.closed.take().code == ErrorCode::kConnectionLost);
}

TEST_CASE("linger ends when the peer reads nothing") {
  Pair pair;
  pair.open();
  pair.server_loop.on([&] { pair.server.connection->pause_reading(); });
  pair.client_loop.on([&] {
    for (int i = 0; i < 64; ++i) pair.client.connection->send(numbered_frame(i, 256 * 1024));
    pair.client.connection->close(50, Error{ErrorCode::kIdleTimeout, "gone"});
  });
  CHECK(pair.client.closed.take().code == ErrorCode::kIdleTimeout);
}

TEST_CASE("a length over the limit closes, after the last word of the handler") {
  Pair pair;
  Slot<std::uint64_t> last_word;
  pair.client.frame = [&](SharedBytes bytes) { last_word.put(number_of(bytes)); };
  pair.server.stream_error = [&](const Error&) {
    pair.server.connection->send(numbered_frame(99, 64));
  };
  pair.open();
  pair.client_loop.on([&] {
    auto bytes = SharedBytes::allocate(16);
    std::memset(bytes.mutable_data(), 0xff, 16);
    pair.client.connection->send({.head = std::move(bytes), .payload = {}});
  });
  CHECK(last_word.take() == 99);
  CHECK(pair.server.closed.take().code == ErrorCode::kFrameTooLarge);
  CHECK(pair.client.closed.take().code == ErrorCode::kConnectionLost);
}

TEST_CASE("no frame is handed out after close, on_closed comes once") {
  Pair pair;
  int frames = 0;
  pair.server.frame = [&](SharedBytes) {
    ++frames;
    pair.server.connection->close(0, Error{ErrorCode::kBadFrame, "first"});
    pair.server.connection->close(0, Error{ErrorCode::kInternal, "second"});
  };
  pair.open();
  pair.client_loop.on([&] {
    for (int i = 0; i < 10; ++i) pair.client.connection->send(numbered_frame(i, 64));
  });
  CHECK(pair.server.closed.take().message == "first");
  pair.client.closed.take();
  CHECK(pair.server_loop.on([&] { return frames; }) == 1);
  CHECK(pair.server_loop.on([&] { return pair.server.closed_calls; }) == 1);
}

TEST_CASE("the owner may drop a connection inside of on_frame and of on_closed") {
  Pair pair;
  pair.server.frame = [&](SharedBytes) { pair.server.connection.reset(); };
  pair.client.closing = [&] { pair.client.connection.reset(); };
  pair.open();
  pair.client_loop.on([&] {
    for (int i = 0; i < 10; ++i) pair.client.connection->send(numbered_frame(i, 64));
  });
  CHECK(pair.client.closed.take().code == ErrorCode::kConnectionLost);
  // Dropped, not closed: its owner is not told.
  CHECK(pair.server_loop.on([&] { return pair.server.closed_calls; }) == 0);
}

TEST_CASE("a stopping loop closes its connections and tells their handlers") {
  Pair pair;
  pair.open();
  pair.server_loop.stop();
  CHECK(pair.server.closed.take().code == ErrorCode::kShuttingDown);
  CHECK(pair.client.closed.take().code == ErrorCode::kConnectionLost);
}

}  // namespace andyx::link
