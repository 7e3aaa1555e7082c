// Which brokers Kafka clients see, and when librdkafka is made to look again.
#include "server/kafka/broker_departures.h"

#include "tests/server/core/metadata/metadata_commands.h"

namespace andyx::server::test::broker_departures_test {
namespace {

// Node 1 leads a partition, and node 2 leads nothing.
struct TwoBrokers : History {
  kafka::BrokerDepartures departures{"inner"};
  std::uint64_t now_ms = 1'000;

  TwoBrokers() : History(History::with_node()) {
    REQUIRE(create_topic("t").status);
    REQUIRE(apply(RegisterNodeCommand{2, {1, 2}, 1, "localhost", 6541}).status);
    for (const NodeId node : {1U, 2U})
      REQUIRE(apply(SetKafkaListenersCommand{node, 1, {{"inner", "localhost", 9092}}}).status);
    pass(0);
  }
  void judge(NodeId node, NodeVerdict verdict) {
    REQUIRE(apply(JudgeNodeCommand{node, 1, verdict}).status);
    pass(0);
  }
  void pass(std::uint64_t ms) { departures.update(image(), now_ms += ms); }
};

TEST_CASE_FIXTURE(TwoBrokers, "a broker is fenced only while it is unreachable and leads nothing") {
  judge(1, NodeVerdict::kUnreachable);
  judge(2, NodeVerdict::kSlow);
  CHECK_FALSE((departures.is_fenced(1) || departures.is_fenced(2)));
  judge(2, NodeVerdict::kUnreachable);
  CHECK(departures.is_fenced(2));
  CHECK(departures.lingering().size() == 1);
  judge(2, NodeVerdict::kHealthy);
  CHECK_FALSE(departures.is_fenced(2));
  CHECK(departures.lingering().empty());
}

TEST_CASE_FIXTURE(TwoBrokers, "only a silent broker wakes the producers and consumers") {
  judge(2, NodeVerdict::kUnreachable);
  CHECK(departures.take_departed() == std::set<NodeId>{2});
  CHECK(departures.take_departed().empty());
  std::uint64_t expected = 0;
  SUBCASE("it refuses connections") {}
  SUBCASE("it is silent") {
    departures.found_silent(2);
    CHECK(departures.silent_count() == 1);
    expected = 2;
  }
  pass(3'000);
  pass(3'000);
  CHECK(departures.lingering().empty());
  CHECK(departures.silent_count() == expected);
}

}  // namespace
}  // namespace andyx::server::test::broker_departures_test
