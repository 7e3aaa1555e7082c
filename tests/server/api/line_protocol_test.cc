// The broker serves a protocol that it has never heard of.
#include "tests/server/api/line_protocol.h"

#include <doctest/doctest.h>

#include <deque>
#include <set>
#include <string>

#include "server/broker/assembly/broker_loop.h"
#include "tests/sim/cluster/nodes/machine.h"
#include "tests/sim/cluster/scripted/waiting.h"

namespace andyx::server::testing {
namespace {

// Starts a server with the topic "orders", and returns where it listens for lines. The server runs
// until the program ends.
net::Address start_line_server(const std::string& host) {
  Config config;
  config.http.on = false;
  config.direct_io = false;
  config.cores = 2;
  config.data_dir = host;
  config.listen = {host, 6540};
  config.kafka.listeners = {};
  static std::deque<simulation::Machine> machines;
  simulation::Machine& machine = machines.emplace_back(config, false);
  machine.release();
  REQUIRE(wait_until([&] { return machine.node() != nullptr; }));

  Node& node = *machine.node();
  const net::Promise<Result<std::shared_ptr<const Topic>>> created;
  node.controller->create_topic(*TopicName::parse("orders"), 1,
                                [&](auto topic) { created.set(std::move(topic)); });
  // The listener is on the loop that does not have the partition, so that every request crosses.
  CoreLoop& other = node.loop_of(created.get().value()->partitions().front().partition_id + 1);
  net::Address address{host, 7000};
  run_and_wait(other.net_loop(), [&] {
    auto door = test::open_line_door(other, address);
    REQUIRE(door);
    broker_of(other).add_door(std::move(door));
  });
  return address;
}

class LineClient : BlockingSocket {
 public:
  using BlockingSocket::BlockingSocket;

  std::string next() {
    std::string line;
    std::uint8_t byte = 0;
    for (receive({&byte, 1}); byte != '\n'; receive({&byte, 1})) line += static_cast<char>(byte);
    return line;
  }
  std::string ask(const std::string& line) {
    send(line + "\n");
    return next();
  }
};

}  // namespace

TEST_CASE("another protocol appends, reads and consumes by the broker's operations alone") {
  LineClient client(start_line_server("10.0.2.1"));
  CHECK(client.ask("PING") == "PONG");
  CHECK(client.ask("APPEND orders one book") == "STORED 0");
  CHECK(client.ask("APPEND orders two pens") == "STORED 1");
  CHECK(client.ask("READ orders 1") == "MESSAGE 1 two pens");
  CHECK(client.next() == "END");
  CHECK(client.ask("READ orders 9").starts_with("ERROR offset_out_of_range "));
  CHECK(client.ask("APPEND lamps one").starts_with("ERROR unknown_topic "));

  CHECK(client.ask("ATTACH orders billing") == "ATTACHED");
  CHECK(client.next() == "MESSAGE 0 one book");
  // The next message does not wait for the answer to be durable: either may come first.
  const std::set<std::string> both{client.ask("ACK 0"), client.next()};
  CHECK(both == std::set<std::string>{"DONE", "MESSAGE 1 two pens"});
}

TEST_CASE("what a connection held goes to the next one when it ends") {
  const net::Address address = start_line_server("10.0.2.2");
  {
    LineClient first(address);
    CHECK(first.ask("APPEND orders one book") == "STORED 0");
    CHECK(first.ask("ATTACH orders billing") == "ATTACHED");
    CHECK(first.next() == "MESSAGE 0 one book");
  }
  for (;;) {  // until the node has heard of the end
    LineClient second(address);
    const std::string answer = second.ask("ATTACH orders billing");
    if (answer.starts_with("ERROR")) continue;
    CHECK(answer == "ATTACHED");
    CHECK(second.next() == "MESSAGE 0 one book");
    break;
  }
}

}  // namespace andyx::server::testing
