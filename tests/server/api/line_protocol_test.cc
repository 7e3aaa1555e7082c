// The broker serves a protocol that it has never heard of.
#include "tests/server/api/line_protocol.h"

#include <doctest/doctest.h>

#include <future>
#include <set>
#include <string>

#include "tests/server/api/line_client.h"
#include "tests/server/broker/lone_node.h"
#include "tests/server/broker/run_on.h"

namespace andyx::server::test {
namespace {

class Lines {
 public:
  Lines() : claim_(*net::claim_address({"127.0.0.1", 0})) {
    std::promise<bool> made;
    node_.controller().create_topic(*TopicName::parse("orders"), 1,
                                    [&](const auto& topic) { made.set_value(topic.has_value()); });
    REQUIRE(made.get_future().get());
    // By the loop that does not have the partition, so that everything crosses.
    const auto id = node_.controller().image()->topics.begin()->partitions().front().partition_id;
    CoreLoop& other = node_.loop((id + 1) % 2);
    run_on(other, [&] {
      auto door = open_line_door(other, address());
      REQUIRE(door);
      other.add_door(std::move(door));
    });
  }
  const net::Address& address() const { return claim_.address(); }

 private:
  net::AddressClaim claim_;
  LoneNode node_{2};
};

}  // namespace

TEST_CASE("another protocol appends, reads and consumes by the broker's operations alone") {
  Lines lines;
  LineClient client(lines.address());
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
  Lines lines;
  {
    LineClient first(lines.address());
    CHECK(first.ask("APPEND orders one book") == "STORED 0");
    CHECK(first.ask("ATTACH orders billing") == "ATTACHED");
    CHECK(first.next() == "MESSAGE 0 one book");
  }
  for (;;) {  // until the node has heard of the end
    LineClient second(lines.address());
    const std::string answer = second.ask("ATTACH orders billing");
    if (answer.starts_with("ERROR")) continue;
    CHECK(answer == "ATTACHED");
    CHECK(second.next() == "MESSAGE 0 one book");
    break;
  }
}

}  // namespace andyx::server::test
