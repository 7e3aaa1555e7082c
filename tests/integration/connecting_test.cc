// How connections begin and end, between real processes: by names that are not found, and with
// clients that end their side while they still wait for answers.
#include <doctest/doctest.h>

#include <set>
#include <string>

#include "tests/integration/support/cli.h"
#include "tests/integration/support/environment.h"
#include "tests/integration/support/node_group.h"
#include "tests/integration/support/raw_connection.h"
#include "tests/net/fake_names.h"

namespace andyx::test::connecting_test {
namespace {

// For programs that are to know the names of FakeNames.
std::vector<std::string> with_names() {
  return with_preloaded(required_variable("ANDYX_NAMES_SHIM"));
}

// Servers whose names are never found, and one that is there.
struct Names : net::FakeNames {
  Names() {
    set("dead-1.test", "never");
    set("dead-2.test", "never");
    set("live.test", "127.0.0.1");
  }
  static std::string servers(const ServerProcess& live) {
    return "dead-1.test:1,dead-2.test:1,live.test:" + std::to_string(live.port());
  }
};

CommandResult list_topics(const std::string& servers) {
  return run_command(
      {.argv = {cli_binary(), "--server", servers, "topic", "list"}, .environment = with_names()});
}

}  // namespace

TEST_CASE("a client finds the server that is there beside names that are never found, and ends") {
  const Names names;
  const auto listed = list_topics(Names::servers(shared_server()));
  CHECK_MESSAGE(listed.exit_code == kDone, listed.err);
}

TEST_CASE("a client without a server says of each name why, and ends") {
  const Names names;
  const auto listed = list_topics("dead-1.test:1,nobody.test:1");
  CHECK(listed.exit_code == kNotReachable);
  CHECK(listed.err.find("dead-1.test:1") != std::string::npos);
  CHECK(listed.err.find("nobody.test:1") != std::string::npos);
}

TEST_CASE("a node joins by the address that is there beside names that are never found, and ends") {
  const Names names;
  NodeGroup nodes({.size = 1});
  std::string roles = "broker,metadata";
  SUBCASE("with the metadata") {}
  SUBCASE("without") { roles = "broker"; }
  ServerProcess& second = nodes.start(
      2, {"--roles", roles}, {.environment = with_names(), .join = Names::servers(nodes.node(1))});
  CHECK(second.terminate() == 0);
  second.start();
  CHECK(second.terminate() == 0);
}

// All at once, as `nc -N` sends a file.
void check_half_closed(std::uint16_t port, TopicId topic) {
  constexpr std::uint64_t kRequests = 200;
  Bytes all = make_frame<protocol::Hello>(1, [](Builder& builder) {
    return protocol::CreateHelloDirect(builder, frame::kProtocolVersion, frame::kProtocolVersion,
                                       "raw-test", "0");
  });
  for (std::uint64_t id = 2; id <= kRequests; ++id) {
    const auto frame = make_frame<protocol::Produce>(id, [&](Builder& builder) {
      const auto batch = builder.CreateVector(text_batch("m" + std::to_string(id)));
      return protocol::CreateProduce(builder, topic, 0, 0, protocol::Acks::main, batch);
    });
    all.insert(all.end(), frame.begin(), frame.end());
  }
  RawConnection client(port);
  REQUIRE(client.send(all));
  client.end_sending();
  std::set<std::uint64_t> answered;
  while (const auto answer = client.receive()) answered.insert(answer->frame->correlation_id());
  CHECK(answered.size() == kRequests);
  CHECK(client.closed());
}

TEST_CASE("a client that has ended its side still gets the answers to what it sent") {
  NodeGroup nodes;
  const ServerProcess& broker = nodes.add();
  RawConnection setup = greeted_connection(broker.port());
  const TopicId topic = setup.create_topic("half-closed");
  check_half_closed(broker.port(), topic);
  check_half_closed(nodes.add("balancer").port(), topic);
}

}  // namespace andyx::test::connecting_test
