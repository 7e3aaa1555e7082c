// Acknowledgement levels, their settings, and what a failover discards.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "andyx/client.h"
#include "protocol/batch/batch_builder.h"
#include "tests/integration/support/cli.h"
#include "tests/integration/support/node_group.h"
#include "tests/integration/support/raw_connection.h"

namespace andyx::test::acks_test {
namespace {

using protocol::Acks;

constexpr ProducerId kProducer = 1'000'000;

// Node 1 is the controller and holds no partition, so it stays available while nodes 2 and 3, which
// hold the two replicas of topic `t`, are killed.
struct TwoReplicas {
  explicit TwoReplicas(const GroupOptions& options = {}) : nodes(options) {
    nodes.add("metadata");
    nodes.add("broker");
    nodes.add("broker");
    cli().ok({"cluster", "balance", "--pause"});
    cli().ok({"topic", "create", "t"});
    topic_id = cli().json({"topic", "describe", "t"}).at("topic_id");
    cli().ok({"cluster", "elect", "t", "0", "--to", "2"});
    REQUIRE(wait_until([&] { return stored(2, Acks::quorum, 0); }));
  }

  Cli cli() { return Cli(nodes.node(1)); }
  Json partition() { return cli().json({"topic", "describe", "t"}).at("partitions").at(0); }
  void set(const std::string& setting) { cli().ok({"topic", "settings", "t", "--set", setting}); }
  void kill_follower() {
    nodes.node(3).kill_now();
    REQUIRE(wait_until([&] {
      const Json now = partition();
      // The follower stays eligible only if the main may not commit without it.
      const std::size_t eligible = now.at("min_in_sync") == 2 ? 1 : 0;
      return now.at("in_sync") == Json{2} && now.at("eligible").size() == eligible;
    }));
  }
  // Makes node 3 the main, although it lacks what node 2 stored after kill_follower().
  void fail_over() {
    nodes.node(2).kill_now();
    REQUIRE(wait_until([&] { return partition().at("main") == 0; }));
    nodes.node(3).start();
    cli().ok({"cluster", "elect", "t", "0", "--to", "3", "--accept-data-loss"});
    REQUIRE(wait_until([&] { return partition().at("committed_offset") == 1; }));
  }

  // Sends one message as a released client does, without the newest acknowledgement.
  Received produce(NodeId node, Acks acks, const batch::ProducerStamp& stamp = {}) {
    batch::BatchBuilder builder;
    REQUIRE(builder.add({.key = {}, .payload = "message", .headers = {}}));
    const SharedBytes batch = builder.build(stamp);
    RawConnection connection = greeted_connection(nodes.node(node).port());
    return connection.request<protocol::Produce>([&](Builder& b) {
      return protocol::CreateProduce(b, topic_id, 0, 0, acks,
                                     b.CreateVector(batch.data(), batch.size()));
    });
  }
  bool stored(NodeId node, Acks acks, std::uint64_t sequence) {
    return produce(node, acks, {kProducer, 0, sequence}).as<protocol::ProduceReply>() != nullptr;
  }
  bool rejected(Acks acks) {
    const Received response = produce(2, acks);
    const auto* error = response.as<protocol::ErrorReply>();
    return error != nullptr && error->code() == static_cast<std::uint16_t>(ErrorCode::kNotInSync);
  }
  // Returns how many replicas held the message when it was acknowledged; 0 if it was rejected.
  int replicas_of_ack(Acks acks) {
    const Received response = produce(2, acks);
    const auto* ack = response.as<protocol::ProduceReply>();
    return ack == nullptr ? 0 : ack->copies();
  }

  NodeGroup nodes;
  TopicId topic_id = 0;
};

struct TwoFailingReplicas : TwoReplicas {
  TwoFailingReplicas() : TwoReplicas({.failover = true}) {}
};

TEST_CASE_FIXTURE(TwoReplicas, "min-acks makes every producer wait for the quorum") {
  CHECK(replicas_of_ack(Acks::main) == 1);
  cli().ok({"tenant", "settings", "default", "--set", "min-acks=quorum"});
  REQUIRE(wait_until([&] { return replicas_of_ack(Acks::main) == 2; }));
  CHECK(replicas_of_ack(Acks::none) == 2);
  set("min-acks=main");
  REQUIRE(wait_until([&] { return replicas_of_ack(Acks::main) == 1; }));
  CHECK(replicas_of_ack(Acks::none) == 1);
  cli().refused(ErrorCode::kBadArgument, {"topic", "settings", "t", "--set", "min-acks=all"});
}

TEST_CASE_FIXTURE(TwoFailingReplicas,
                  "below min-in-sync only writes that ask for less are accepted") {
  const Json settings = cli().json({"topic", "settings", "t"}).at("settings");
  CHECK(std::ranges::any_of(settings, [](const Json& one) {
    return one.at("key") == "min-in-sync" && one.at("value") == "1";
  }));
  set("min-in-sync=2");
  CHECK(wait_until([&] { return partition().at("min_in_sync") == 2; }));
  kill_follower();
  REQUIRE(wait_until([&] { return rejected(Acks::quorum); }));
  CHECK(replicas_of_ack(Acks::main) == 1);
  CHECK(cli().run({"--timeout", "500", "produce", "t"}, "by default\n").exit_code != kDone);
  set("min-acks=quorum");
  REQUIRE(wait_until([&] { return rejected(Acks::main); }));
  set("min-in-sync=");
  REQUIRE(wait_until([&] { return replicas_of_ack(Acks::quorum) == 1; }));
}

TEST_CASE_FIXTURE(TwoFailingReplicas,
                  "a former main reports the acknowledged messages that it truncates") {
  kill_follower();
  for (std::uint64_t sequence = 1; sequence <= 5; ++sequence)
    REQUIRE(stored(2, Acks::main, sequence));
  fail_over();
  CHECK(partition().at("discarded") == 0);
  nodes.node(2).start();
  REQUIRE(wait_until([&] { return partition().at("discarded") == 5; }));
  // Node 1 forwards each request to either broker, and their metadata can lag.
  CHECK(wait_until([&] { return cli().json({"cluster", "status"}).at("discarded") == 5; }));
  CHECK(nodes.node(2).log().contains("a failover discarded acknowledged messages"));

  REQUIRE(nodes.node(1).terminate() == 0);
  nodes.node(1).start();
  CHECK(wait_until([&] { return partition().at("discarded") == 5; }));
}

TEST_CASE_FIXTURE(TwoFailingReplicas,
                  "a producer is told of the loss; a released one gets out_of_sequence") {
  auto client = client::Client::connect({.servers = {nodes.node(1).address()}});
  REQUIRE(client.has_value());
  auto producer = client->producer({.topic = "t", .acks = client::Acks::kMain});
  REQUIRE(producer.has_value());
  kill_follower();
  for (int i = 0; i < 3; ++i) REQUIRE(producer->send_and_wait({.payload = "lost"}).has_value());
  REQUIRE(stored(2, Acks::main, 1));
  fail_over();

  const auto told = producer->send_and_wait({.payload = "rejected"});
  REQUIRE_FALSE(told.has_value());
  CHECK(told.error().code == ErrorCode::kAcknowledgedLost);
  const auto next = producer->send_and_wait({.payload = "stored"});
  REQUIRE(next.has_value());
  CHECK(next->offset == 1);
  REQUIRE(wait_until([&] { return partition().at("discarded") == 3; }));

  require_error(produce(3, Acks::main, {kProducer, 0, 2}), ErrorCode::kOutOfSequence);

  // The former main knows of both producers' messages. The first three are not counted again.
  nodes.node(2).start();
  int discarded = 0;  // Either broker may report it, and their metadata can lag.
  REQUIRE(wait_until([&] {
    discarded = partition().at("discarded");
    return discarded > 3;
  }));
  CHECK(discarded == 4);
}

TEST_CASE_FIXTURE(TwoReplicas, "a failover that keeps every message reports nothing") {
  auto client = client::Client::connect({.servers = {nodes.node(1).address()}});
  REQUIRE(client.has_value());
  auto producer = client->producer({.topic = "t", .acks = client::Acks::kMain});
  REQUIRE(producer.has_value());
  for (const char* main : {"3", "2", "3"}) {
    REQUIRE(producer->send_and_wait({.payload = "kept"}).has_value());
    REQUIRE(wait_until([&] {
      return cli().run({"cluster", "elect", "t", "0", "--to", main}).exit_code == kDone;
    }));
  }
  const auto last = producer->send_and_wait({.payload = "kept"});
  REQUIRE(last.has_value());
  CHECK(last->offset == 4);
  CHECK(partition().at("discarded") == 0);
}

TEST_CASE("a replica can be added to a log that starts inside a batch, and can then lead it") {
  NodeGroup nodes;
  nodes.add("broker,metadata");
  const Cli cli(nodes.node(1));
  cli.ok({"topic", "create", "t", "--replication-factor", "1"});
  auto client = client::Client::connect({.servers = {nodes.node(1).address()}});
  REQUIRE(client.has_value());
  auto producer = client->producer(
      {.topic = "t", .compression = client::Compression::kLz4, .linger_ms = 60'000});
  REQUIRE(producer.has_value());
  std::string rest;
  for (int i = 0; i < 100; ++i) {
    const std::string payload = "message " + std::to_string(i);
    REQUIRE(producer->send({.payload = payload}));
    if (i >= 50) rest += payload + "\n";
  }
  REQUIRE(producer->flush());
  cli.ok({"topic", "purge", "t", "--before", "offset:50"});
  const auto partition = [&] {
    return cli.json({"topic", "describe", "t"}).at("partitions").at(0);
  };

  nodes.add("broker");
  cli.ok({"topic", "alter", "t", "--replication-factor", "2"});
  REQUIRE(wait_until([&] { return partition().at("in_sync").size() == 2; }));
  cli.ok({"cluster", "elect", "t", "0", "--to", "2"});
  CHECK(cli.ok({"read", "t"}) == rest);

  // The replica that holds only a part of the batch passes on a smaller part in a move.
  cli.ok({"topic", "purge", "t", "--before", "offset:99"});
  nodes.add("broker");
  cli.ok({"cluster", "move", "t", "0", "--from", "2", "--to", "3"});
  REQUIRE(wait_until([&] { return partition().at("replicas") == Json{1, 3}; }));
  cli.ok({"cluster", "elect", "t", "0", "--to", "3"});
  REQUIRE(producer->send({.payload = "next"}));
  REQUIRE(producer->flush());
  CHECK(cli.ok({"read", "t"}) == "message 99\nnext\n");
}

}  // namespace
}  // namespace andyx::test::acks_test
