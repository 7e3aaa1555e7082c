#include <deque>
#include <optional>

#include "tests/net/deaf_server.h"
#include "tests/net/fake_names.h"
#include "tests/net/net_fixture.h"

namespace andyx::net {
namespace {

using Outcome = Result<std::unique_ptr<Connection>>;

// A port that is unused on all local addresses, unlike one that the kernel chooses for a single
// address. Nothing listens on it, and only an explicit bind can take it.
class HeldPort {
 public:
  HeldPort() {
    REQUIRE(socket_.bind(0, "0.0.0.0"));
    socket_.set_option(SO_REUSEADDR);
  }
  [[nodiscard]] std::uint16_t port() const { return socket_.port(); }

 private:
  test::PlainSocket socket_;
};

// Returns the peer's address, or the error. The handle is destroyed from within its callback.
Result<std::string> try_connect(LoopThread& thread, const Address& to, std::uint32_t timeout_ms) {
  Slot<Result<std::string>> outcome;
  std::unique_ptr<Connecting> connecting;
  thread.on([&] {
    connecting = connect(thread.loop(), to, timeout_ms, [&](Outcome made) {
      outcome.put(made ? Result<std::string>((*made)->peer()) : std::unexpected(made.error()));
      connecting.reset();
    });
  });
  auto result = outcome.take();
  thread.on([] {});  // the callback has returned
  return result;
}

Error connect_error(LoopThread& thread, const Address& to, std::uint32_t timeout_ms) {
  const auto peer = try_connect(thread, to, timeout_ms);
  REQUIRE_FALSE(peer.has_value());
  return peer.error();
}

}  // namespace

TEST_CASE("nobody listens: kUnreachable, with the address") {
  LoopThread thread;
  const auto claim = claim_address({"127.0.0.1", 0}).value();
  const Address& free = claim.address();
  const auto error = connect_error(thread, free, 10'000);
  CHECK(error.code == ErrorCode::kUnreachable);
  CHECK(error.message.find(free.text()) != std::string::npos);
  thread.stop();
}

TEST_CASE("a host that does not exist: kUnreachable") {
  LoopThread thread;
  const auto code = connect_error(thread, {"no-such-host.invalid", 1}, 30'000).code;
  CHECK((code == ErrorCode::kUnreachable || code == ErrorCode::kTimedOut));
  thread.stop();
}

TEST_CASE("nobody answers: kTimedOut") {
  DeafServer deaf;
  LoopThread thread;
  CHECK(connect_error(thread, {"127.0.0.1", deaf.port()}, 50).code == ErrorCode::kTimedOut);
  thread.stop();
}

TEST_CASE("destroying the handle cancels: nothing is called") {
  DeafServer deaf;
  LoopThread thread;
  int calls = 0;
  thread.on([&] {
    for (const char* host : {"127.0.0.1", "localhost"}) {
      auto connecting = connect(thread.loop(), {host, deaf.port()}, 20, [&](Outcome) { ++calls; });
      connecting.reset();
    }
  });
  Slot<bool> later;
  std::unique_ptr<Loop::Timer> timer;
  thread.on([&] {
    timer = thread.loop().timer();
    timer->start(60, 0, [&] { later.put(true); });
  });
  later.take();
  CHECK(thread.on([&] { return calls; }) == 0);
  thread.stop();
}

TEST_CASE("a loop may stop while connecting") {
  DeafServer deaf;
  LoopThread thread;
  std::unique_ptr<Connecting> connecting;
  int calls = 0;
  thread.on([&] {
    connecting =
        connect(thread.loop(), {"127.0.0.1", deaf.port()}, 60'000, [&](Outcome) { ++calls; });
  });
  thread.stop();
  CHECK(calls == 0);
}

TEST_CASE("a name is resolved, and each of its addresses tried") {
  LoopThread thread;
  std::unique_ptr<Listener> listener;
  std::unique_ptr<Connection> accepted, connected;
  Slot<bool> done;
  const auto port = thread.on([&] {
    listener =
        listen(thread.loop(), {"127.0.0.1", 0}, [&](auto c) { accepted = std::move(c); }).value();
    return listener->port();
  });
  std::unique_ptr<Connecting> connecting;
  thread.on([&] {
    connecting = connect(thread.loop(), {"localhost", port}, 30'000, [&](Outcome made) {
      REQUIRE(made.has_value());
      connected = std::move(*made);
      done.put(true);
    });
  });
  done.take();
  thread.on([&] { CHECK(connected->peer() == "127.0.0.1:" + std::to_string(port)); });
  thread.stop();
}

TEST_CASE("the first address of a name that connects is used, whatever the others do") {
  LoopThread thread;
  FakeNames names;
  std::unique_ptr<Listener> listener;
  const HeldPort held;
  const auto port = held.port();
  thread.on([&] { listener = listen(thread.loop(), {"127.0.0.5", port}, [](auto) {}).value(); });
  const DeafServer silent({"127.0.0.2", port}), silent_too({"127.0.0.3", port});
  std::string others;
  SUBCASE("silent") { others = "127.0.0.2 127.0.0.3 "; }
  SUBCASE("nobody listens there") { others = "127.0.0.6 127.0.0.7 "; }
  SUBCASE("of the other family, which is not served") { others = "::1 "; }
  SUBCASE("all of that") { others = "127.0.0.2 127.0.0.6 ::1 127.0.0.3 127.0.0.7 "; }
  names.set("many.test", others + "127.0.0.5");
  CHECK(try_connect(thread, {"many.test", port}, 60'000).value_or("") ==
        Address{"127.0.0.5", port}.text());
  thread.on([&] { listener.reset(); });
  thread.stop();
}

TEST_CASE("where there is little time all addresses of a name still have their turn") {
  LoopThread thread;
  FakeNames names;
  std::unique_ptr<Listener> listener;
  const HeldPort held;
  const auto port = held.port();
  thread.on([&] { listener = listen(thread.loop(), {"127.0.0.40", port}, [](auto) {}).value(); });
  std::string addresses;
  std::deque<DeafServer> silent;
  for (int i = 2; i < 22; ++i) {
    const auto host = "127.0.0." + std::to_string(i);
    silent.emplace_back(Address{host, port});
    addresses += host + ' ';
  }
  names.set("many.test", addresses + "127.0.0.40");
  // The timeout is less than 20 times 250 ms.
  CHECK(try_connect(thread, {"many.test", port}, 4'000).value_or("") ==
        Address{"127.0.0.40", port}.text());
  thread.on([&] { listener.reset(); });
  thread.stop();
}

TEST_CASE("the error names every address that was tried, and why not") {
  LoopThread thread;
  FakeNames names;
  const HeldPort held;
  const auto port = held.port();
  names.set("many.test", "127.0.0.2 127.0.0.3");
  std::optional<DeafServer> deaf;
  SUBCASE("nobody listens") {}
  SUBCASE("one is silent") { deaf.emplace(Address{"127.0.0.3", port}); }
  const auto error = connect_error(thread, {"many.test", port}, deaf ? 300 : 60'000);
  const auto at = std::to_string(port);
  CHECK(error.code == (deaf ? ErrorCode::kTimedOut : ErrorCode::kUnreachable));
  CHECK(error.message == "cannot connect to many.test:" + at + (deaf ? " within 300 ms" : "") +
                             ": 127.0.0.2:" + at + " (connection refused), 127.0.0.3:" + at +
                             (deaf ? " (no response)" : " (connection refused)"));
  thread.stop();
}

TEST_CASE("the addresses of a name are tried with the families in turns") {
  LoopThread thread;
  FakeNames names;
  const HeldPort held;
  const auto port = held.port();
  names.set("many.test", "127.0.0.2 127.0.0.3 ::1");
  const auto message = connect_error(thread, {"many.test", port}, 60'000).message;
  CHECK(message.find("127.0.0.2") < message.find("[::1]"));
  CHECK(message.find("[::1]") < message.find("127.0.0.3"));
  thread.stop();
}

}  // namespace andyx::net
