// Looking names up: who asks for one that is never found is the only one who waits.
#include <uv.h>

#include "protocol/net/resolver.h"
#include "tests/net/fake_names.h"
#include "tests/net/net_fixture.h"

namespace andyx::net {
namespace {

using Outcome = Result<std::unique_ptr<Connection>>;

// Many more than libuv has threads.
constexpr std::uint32_t kManyNames = 100;

std::string dead_name(std::uint32_t i) { return "dead-" + std::to_string(i) + ".test"; }

// A server, and somebody who connects to it by names.
struct ByName {
  FakeNames names;
  LoopThread server, client;
  std::unique_ptr<Listener> listener;
  std::vector<std::unique_ptr<Connecting>> connecting;
  std::uint16_t port;

  explicit ByName(const std::string& host = "127.0.0.1") {
    port = server.on([&] {
      listener = listen(server.loop(), {host, 0}, [](std::unique_ptr<Connection>) {}).value();
      return listener->port();
    });
  }
  ~ByName() {
    client.on([&] { connecting.clear(); });
    server.on([&] { listener.reset(); });
  }
  void connect_to(const std::string& host, std::uint32_t timeout_ms, OnConnected done) {
    client.on([&] {
      connecting.push_back(connect(client.loop(), {host, port}, timeout_ms, std::move(done)));
    });
  }
  // Whom it has reached, or why nobody.
  Result<std::string> peer_of(const std::string& host, std::uint32_t timeout_ms = 60'000) {
    Slot<Result<std::string>> outcome;
    connect_to(host, timeout_ms, [&](Outcome made) {
      outcome.put(made ? Result<std::string>((*made)->peer()) : std::unexpected(made.error()));
    });
    return outcome.take();
  }
  void look_for_the_dead() {
    for (std::uint32_t i = 0; i < kManyNames; ++i) {
      names.set(dead_name(i), "never");
      connect_to(dead_name(i), 600'000, [](Outcome) {});
    }
  }
  std::string at(const std::string& host) const { return Address{host, port}.text(); }
};

}  // namespace

TEST_CASE("names that are never found hold up no other one") {
  ByName by_name;
  by_name.look_for_the_dead();
  by_name.names.set("live.test", "127.0.0.1");
  CHECK(by_name.peer_of("live.test") == by_name.at("127.0.0.1"));
}

TEST_CASE("names that are never found leave libuv's threads to others") {
  ByName by_name;
  by_name.look_for_the_dead();
  Slot<bool> worked;
  std::thread other([&] {
    uv_loop_t loop;
    uv_loop_init(&loop);
    uv_work_t work;
    uv_queue_work(&loop, &work, [](uv_work_t*) {}, [](uv_work_t*, int) {});
    uv_run(&loop, UV_RUN_DEFAULT);
    uv_loop_close(&loop);
    worked.put(true);
  });
  worked.take();
  other.join();
}

TEST_CASE("a loop ends while names are looked up") {
  FakeNames names;
  names.set("dead.test", "never");
  auto thread = std::make_unique<LoopThread>();
  std::unique_ptr<Connecting> connecting;
  int calls = 0;
  thread->on([&] {
    connecting =
        connect(thread->loop(), {"dead.test", 1}, 600'000, [&](const Outcome&) { ++calls; });
  });
  Slot<bool> ended;
  std::thread stopping([&] {
    thread.reset();
    ended.put(true);
  });
  ended.take();
  stopping.join();
  names.set("dead.test", "127.0.0.1");  // nobody is there to hear it
  connecting.reset();
  CHECK(calls == 0);
}

TEST_CASE("a name that is not found any more, or not in time, is where it was") {
  ByName by_name;
  by_name.names.set("moving.test", "127.0.0.1");
  REQUIRE(by_name.peer_of("moving.test") == by_name.at("127.0.0.1"));
  SUBCASE("it is gone") { by_name.names.remove("moving.test"); }
  SUBCASE("nobody answers") { by_name.names.set("moving.test", "never"); }
  CHECK(by_name.peer_of("moving.test") == by_name.at("127.0.0.1"));
}

TEST_CASE("a name that has moved is where it is now") {
  ByName by_name;
  by_name.names.set("moved.test", "127.0.0.9");
  CHECK(by_name.peer_of("moved.test").error().code == ErrorCode::kUnreachable);
  by_name.names.set("moved.test", "127.0.0.1");
  CHECK(by_name.peer_of("moved.test") == by_name.at("127.0.0.1"));
}

TEST_CASE("the errors of names say what was not found, and what is looked up still") {
  ByName by_name;
  const auto nobody = by_name.peer_of("nobody.test");
  CHECK(nobody.error().code == ErrorCode::kUnreachable);
  CHECK(nobody.error().message.find("nobody.test") != std::string::npos);
  by_name.names.set("dead.test", "never");
  const auto dead = by_name.peer_of("dead.test", 20);
  CHECK(dead.error().code == ErrorCode::kTimedOut);
  CHECK(dead.error().message.find("DNS lookup") != std::string::npos);
}

TEST_CASE("a name over the number of threads has its turn when another look-up has ended") {
  FakeNames names;
  auto& resolver = Resolver::instance();
  for (std::uint32_t i = 0; i < limits::kMaxLookUpThreads; ++i) {
    names.set(dead_name(i), "never");
    REQUIRE(resolver.ask(dead_name(i), [](const auto&) {}).has_value());
  }
  names.set("live.test", "127.0.0.1");
  Slot<std::size_t> found;
  REQUIRE(resolver.ask("live.test", [&](const auto& addresses) { found.put(addresses->size()); }));
  names.remove(dead_name(0));
  CHECK(found.take() == 1);
}

TEST_CASE("over the bound of those who wait, a look-up is refused") {
  FakeNames names;
  names.set("dead.test", "never");
  auto& resolver = Resolver::instance();
  std::vector<Resolver::Ticket> tickets;
  auto ticket = resolver.ask("dead.test", [](const auto&) {});
  for (; ticket && tickets.size() <= limits::kMaxLookUpsAwaited;
       ticket = resolver.ask("dead.test", [](const auto&) {})) {
    tickets.push_back(*ticket);
  }
  REQUIRE_FALSE(ticket.has_value());
  CHECK(ticket.error().code == ErrorCode::kOverloaded);
  for (const auto one : tickets) resolver.forget("dead.test", one);
  CHECK(resolver.ask("dead.test", [](const auto&) {}).has_value());
}

}  // namespace andyx::net
