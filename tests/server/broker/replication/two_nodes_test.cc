// Coordinators and handlers over two nodes, with real links between them.
#include <cstring>

#include "protocol/batch/batch_builder.h"
#include "protocol/frame/frame_verify.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/subscription/coordinator.h"
#include "tests/integration/support/raw_connection.h"
#include "tests/server/broker/nobody_listens.h"
#include "tests/sim/cluster/runtime/network.h"
#include "tests/sim/cluster/scripted/cluster.h"

namespace andyx::server::testing {
namespace {

using andyx::test::Builder;

Subscription& subscription_of(Partition& partition) {
  return *partition.subscriptions().find(kSubscription);
}

Result<Coordinator*> coordinator_on(BrokerLoop& loop) {
  return loop.coordinators().of(kTopic, *loop.image().find_topic(kTopic)->subscriptions.begin());
}

// Partition 0 is on node 1, which therefore coordinates the failover subscription, and partition 1
// is on node 2. Further partitions are on node 3, which is down.
struct TwoNodes {
  ScriptedCluster cluster;

  explicit TwoNodes(std::size_t partitions = 2) : cluster(3, placement(partitions)) {
    cluster.kill(3);
    cluster.subscribe(protocol::StartKind::earliest, protocol::SubscriptionType::failover);
    for (const std::uint32_t index : {0, 1})
      REQUIRE(until(index, [](Partition& p) { return subscription_of(p).ready(); }));
  }
  static std::vector<Copies> placement(std::size_t partitions) {
    std::vector<Copies> all{{.replicas = {1}}, {.replicas = {2}}};
    all.resize(partitions, {.replicas = {3}});
    return all;
  }

  // These work on partition 0 or 1, at its first main.
  bool until(std::uint32_t index, const std::function<bool(Partition&)>& condition) {
    return cluster.until(index + 1, condition, index);
  }
  void at(std::uint32_t index, const std::function<void(Partition&)>& work) {
    cluster.run(index + 1,
                [&](BrokerLoop& loop) { work(*loop.find_partition(kPartition + index)); });
  }
  void produce(std::uint32_t index, std::uint64_t sequence = 0) {
    REQUIRE(cluster.begin_produce(index + 1, ScriptedCluster::batch(sequence), index).get());
  }
  // Produces a message, and delivers it to a stream of that epoch.
  void hold_a_message(std::uint32_t index, std::uint64_t epoch) {
    produce(index);
    at(index, [&](Partition& p) {
      subscription_of(p).open_stream(
          {0, 1}, std::make_shared<test::NobodyListens>(),
          {.attach_epoch = epoch, .credit_bytes = 1 << 20, .credit_messages = 10}, {},
          [](const Result<StreamOpened>&) {});
    });
    REQUIRE(until(index,
                  [](Partition& p) { return subscription_of(p).core().stats().in_flight == 1; }));
  }

  void move(std::uint32_t index, NodeId to, MainEpoch epoch) {
    const auto edit = [&](PartitionRecord& record) {
      record.main = to;
      record.main_epoch = epoch;
      record.replicas = record.in_sync = {to};
    };
    cluster.change(edit, index);
  }
  // Publishes an image that node 2 does not receive until hear().
  void get_ahead_of_node_two() {
    cluster.deafen(2);
    cluster.change([](PartitionRecord&) {});
  }

  // Attaches a consumer at the coordinator on a node, and returns its attach epoch.
  std::uint64_t attach(const std::string& name, std::uint64_t session, NodeId node = 1) {
    std::uint64_t epoch = 0;
    cluster.run(node, [&](BrokerLoop& loop) {
      const auto coordinator = coordinator_on(loop);
      REQUIRE_MESSAGE(coordinator.has_value(), coordinator.error().message);
      epoch = (*coordinator)
                  ->attach({.name = name, .session = session, .connection = session},
                           {&loop, session, "test", 0})
                  .value()
                  .attach_epoch;
    });
    return epoch;
  }
  // Returns the epoch under which the consumer has the partition, or 0.
  std::uint64_t granted(std::uint64_t attachment, std::uint32_t index) {
    std::uint64_t epoch = 0;
    cluster.run(1, [&](BrokerLoop& loop) {
      for (const auto& grant : loop.coordinators().find(kSubscription)->core().grants(attachment)) {
        if (grant.partition == index) epoch = grant.epoch;
      }
    });
    return epoch;
  }

  // Sends a request from node 1 to node 2.
  link::Reply ask(const auto& create) {
    return cluster.call(1, 2, [&](Builder& builder) { return body_of(create(builder)); });
  }
};

// A native client of node 1.
class NativeClient : BlockingSocket {
 public:
  NativeClient() : BlockingSocket(ScriptedCluster::address(1)) {
    request<protocol::Hello>(
        [](Builder& to) { return protocol::CreateHelloDirect(to, 3, 3, "t"); });
    REQUIRE(response().body_as_HelloReply() != nullptr);
  }
  template <typename Table>
  void request(const std::function<flatbuffers::Offset<Table>(Builder&)>& create) {
    const auto bytes = andyx::test::make_frame(++correlation_id_, create);
    send(std::string(bytes.begin(), bytes.end()));
  }
  // The result is valid until the next call.
  const protocol::Frame& response() {
    std::uint32_t size = 0;
    frame_.resize(sizeof size);
    receive(frame_);
    std::memcpy(&size, frame_.data(), sizeof size);
    frame_.resize(sizeof size + size);
    receive(std::span(frame_).subspan(sizeof size));
    return *frame::verify_frame(frame_).value();
  }

 private:
  std::uint64_t correlation_id_ = 0;
  std::vector<std::uint8_t> frame_;
};

const protocol::Start log_end(protocol::StartKind::latest, 0);

TEST_CASE_FIXTURE(
    TwoNodes, "a partition on another node changes its consumer when that node has drained it") {
  const auto alice = attach("alice", 11);
  const auto before = granted(alice, 1);
  REQUIRE(before > first_coordinator_epoch(1));
  hold_a_message(1, before);

  const auto bob = attach("bob", 22);
  // Alice holds a message there: taken from her, and not yet Bob's.
  REQUIRE(wait_until([&] { return granted(alice, 1) == 0; }));
  simulation::sleep(100 * simulation::kMs);
  CHECK(granted(bob, 1) == 0);
  at(1, [](Partition& p) {
    const std::vector<OffsetRange> first{{0, 0}};
    subscription_of(p).answer({0, 1}, protocol::AnswerKind::acknowledge, first, 0,
                              [](const Status&) {});
  });
  REQUIRE(wait_until([&] { return granted(bob, 1) != 0; }));
  CHECK(granted(bob, 1) > before);
  CHECK(granted(alice, 0) != 0);
}

TEST_CASE_FIXTURE(
    TwoNodes, "a revocation goes to the next main when the one that had the partition is lost") {
  const auto alice = attach("alice", 11);
  hold_a_message(1, granted(alice, 1));
  const auto bob = attach("bob", 22);
  REQUIRE(wait_until([&] { return granted(alice, 1) == 0; }));
  CHECK(granted(bob, 1) == 0);
  // Node 2 never answers: the next image makes node 1 main, where nobody holds anything.
  cluster.kill(2);
  move(1, 1, 2);
  REQUIRE(wait_until([&] { return granted(bob, 1) != 0; }));
}

TEST_CASE_FIXTURE(
    TwoNodes,
    "a coordinator ends where its partition's main ends, and begins higher at the next one") {
  const auto alice = attach("alice", 11);
  cluster.run(2, [](BrokerLoop& loop) {
    const auto other = coordinator_on(loop);
    REQUIRE_FALSE(other.has_value());
    CHECK(other.error().code == ErrorCode::kNotMain);
    CHECK(other.error().node == 1);
  });
  move(0, 2, 2);
  cluster.run(1, [](BrokerLoop& loop) {
    CHECK(loop.coordinators().find(kSubscription) == nullptr);
    const auto here = coordinator_on(loop);
    REQUIRE_FALSE(here.has_value());
    CHECK(here.error().node == 2);
  });
  CHECK(attach("alice", 11, 2) > alice);
  // The same node again, in a later epoch: another one may have been main in between.
  move(0, 2, 4);
  cluster.run(2,
              [](BrokerLoop& loop) { CHECK(loop.coordinators().find(kSubscription) == nullptr); });
}

TEST_CASE_FIXTURE(
    TwoNodes, "a barrier over the mains waits for the node that does not know the metadata yet") {
  get_ahead_of_node_two();
  const auto await = [&](std::uint32_t within_ms) {
    net::Promise<Status> outcome;
    cluster.run(1, [&](BrokerLoop& loop) {
      await_mains(loop, kTopic, within_ms, [outcome](const Status& known) { outcome.set(known); });
    });
    return outcome;
  };
  CHECK_FALSE(await(100).get());  // node 2 says no after limits::kNodeAwaitMs
  const auto patient = await(60'000);
  CHECK_FALSE(patient.wait_for(std::chrono::seconds(1)));
  cluster.hear();
  CHECK(patient.get());
}

TEST_CASE_FIXTURE(
    TwoNodes, "a subscription is ready on other nodes' partitions only when it is known there") {
  const auto ready = [&](SubscriptionId id, const std::vector<std::uint32_t>& partitions) {
    return ask([&](Builder& builder) {
      return protocol::CreateSubscriptionReadyDirect(builder, kTopic, id, &partitions, 1);
    });
  };
  CHECK(ready(kSubscription, {1}).has_value());
  const auto unknown = ready(77, {1});
  REQUIRE_FALSE(unknown.has_value());
  CHECK(unknown.error().code == ErrorCode::kUnknownSubscription);
  const auto not_main = ready(kSubscription, {0, 1});
  REQUIRE_FALSE(not_main.has_value());
  CHECK(not_main.error().code == ErrorCode::kNotMain);
}

TEST_CASE("a topic is described with what its mains know, and why what is missing is missing") {
  TwoNodes nodes(4);
  nodes.cluster.change([](PartitionRecord& record) { record.main = 0; }, 3);
  nodes.hold_a_message(0, 5);
  const auto answer =
      nodes.ask([](Builder& to) { return protocol::CreateTopicDescribeDirect(to, "orders"); });
  REQUIRE_MESSAGE(answer.has_value(), answer.error().message);
  const auto* partitions = answer->frame->body_as_TopicReply()->topics()->Get(0)->partitions();
  REQUIRE(partitions->size() == 4);
  CHECK(partitions->Get(0)->committed_offset() == 1);  // from node 1
  CHECK(partitions->Get(0)->note() == nullptr);
  CHECK(partitions->Get(1)->note() == nullptr);
  REQUIRE(partitions->Get(2)->note() != nullptr);
  CHECK(partitions->Get(2)->note()->str().find("main node 3 does not answer") == 0);
  REQUIRE(partitions->Get(3)->note() != nullptr);
  CHECK(partitions->Get(3)->note()->str() == "it has no main now");
}

TEST_CASE("a subscription is described with its consumers, from the node that coordinates it") {
  TwoNodes nodes(3);
  nodes.attach("alice", 11);
  const auto answer = nodes.ask(
      [](Builder& to) { return protocol::CreateSubscriptionDescribeDirect(to, "orders", "s"); });
  REQUIRE_MESSAGE(answer.has_value(), answer.error().message);
  const auto* info = answer->frame->body_as_SubscriptionReply()->subscriptions()->Get(0);
  REQUIRE(info->consumers()->size() == 1);
  CHECK(info->consumers()->Get(0)->name()->str() == "alice");
  REQUIRE(info->partitions()->size() == 3);
  CHECK(info->partitions()->Get(1)->attached_consumer()->str() == "alice");
  // Nobody has a stream there: its main says so itself.
  CHECK(info->partitions()->Get(0)->blocked()->str().find("main") == std::string::npos);
  CHECK(info->partitions()->Get(2)->blocked()->str().find("main node 3 does not answer") == 0);
}

TEST_CASE_FIXTURE(TwoNodes,
                  "a dead letter is stored on another node, once, however often it is sent") {
  const SharedBytes letter = ScriptedCluster::batch(0);
  for (int round = 0; round < 2; ++round) {
    const auto stored = ask([&](Builder& builder) {
      const auto bytes = builder.CreateVector(letter.data(), letter.size());
      return protocol::CreateProduce(builder, kTopic, 1, 1, protocol::Acks::quorum, bytes);
    });
    REQUIRE_MESSAGE(stored.has_value(), stored.error().message);
    CHECK(stored->frame->body_type() == protocol::Body::Done);
  }
  at(1, [](Partition& p) { CHECK(p.core().committed_offset() == 1); });
}

TEST_CASE_FIXTURE(TwoNodes, "a reset reaches every partition at its main, asked of any node") {
  produce(0);
  produce(1);
  const auto floors = [&] {
    std::pair<Offset, Offset> both;
    at(0, [&](Partition& p) { both.first = subscription_of(p).core().floor(); });
    at(1, [&](Partition& p) { both.second = subscription_of(p).core().floor(); });
    return both;
  };
  const auto before = floors();
  const auto reset = [&](protocol::StartKind kind, std::int32_t partition) {
    return ask([&](Builder& builder) {
      const protocol::Start to(kind, 0);
      return protocol::CreateSubscriptionResetDirect(builder, "orders", "s", &to, partition);
    });
  };
  const auto latest = reset(protocol::StartKind::latest, -1);
  REQUIRE_MESSAGE(latest.has_value(), latest.error().message);
  CHECK(floors() == std::pair<Offset, Offset>{1, 1});
  CHECK(floors() != before);
  // One of them alone, which the asked node is not the main of.
  const auto one = reset(protocol::StartKind::earliest, 0);
  REQUIRE_MESSAGE(one.has_value(), one.error().message);
  CHECK(floors() == std::pair<Offset, Offset>{0, 1});
  const auto unknown = reset(protocol::StartKind::earliest, 2);
  REQUIRE_FALSE(unknown.has_value());
  CHECK(unknown.error().code == ErrorCode::kUnknownPartition);
}

TEST_CASE_FIXTURE(TwoNodes, "a purge reaches every partition at its main, asked of any node") {
  produce(0);
  produce(1);
  const auto purged =
      ask([](Builder& to) { return protocol::CreateTopicPurgeDirect(to, "orders", &log_end); });
  REQUIRE_MESSAGE(purged.has_value(), purged.error().message);
  for (const std::uint32_t index : {0, 1})
    at(index, [](Partition& p) { CHECK(p.core().start_offset() == 1); });
}

TEST_CASE_FIXTURE(
    TwoNodes,
    "a client's question about a partition is passed on to its main, whose answer comes") {
  produce(1);
  NativeClient client;
  const auto look_up = [&](std::uint32_t index) {
    client.request<protocol::LookupOffset>(
        [&](Builder& to) { return protocol::CreateLookupOffset(to, kTopic, index, &log_end); });
  };
  const auto offset = [&] {
    const auto* reply = client.response().body_as_LookupOffsetReply();
    REQUIRE(reply != nullptr);
    return reply->offset();
  };
  look_up(1);
  CHECK(offset() == 1);
  look_up(0);  // by itself
  CHECK(offset() == 0);

  // It waits until the other node knows the metadata by which it asks.
  get_ahead_of_node_two();
  look_up(1);
  simulation::sleep(100 * simulation::kMs);
  produce(1, 1);
  cluster.hear();
  CHECK(offset() == 2);

  cluster.kill(2);
  look_up(1);
  const auto* lost = client.response().body_as_ErrorReply();
  REQUIRE(lost != nullptr);
  CHECK(lost->message()->str().find("node 2: ") == 0);
}

TEST_CASE_FIXTURE(TwoNodes,
                  "a reset or purge is not sent to a main again after a lost connection") {
  produce(1);
  REQUIRE(ask([](Builder& to) { return protocol::CreatePing(to); }).has_value());
  NativeClient client;
  const std::string one = ScriptedCluster::address(1).host, two = ScriptedCluster::address(2).host;
  simulation::network::block(two, one);  // the response is lost
  std::function<Offset(Partition&)> position;
  SUBCASE("a purge") {
    client.request<protocol::TopicPurge>(
        [](Builder& to) { return protocol::CreateTopicPurgeDirect(to, "orders", &log_end, 1); });
    position = [](Partition& p) { return p.core().start_offset(); };
  }
  SUBCASE("a reset") {
    client.request<protocol::SubscriptionReset>([](Builder& to) {
      return protocol::CreateSubscriptionResetDirect(to, "orders", "s", &log_end, 1);
    });
    position = [](Partition& p) { return subscription_of(p).core().floor(); };
  }
  CHECK(until(1, [&](Partition& p) { return position(p) == 1; }));
  produce(1, 1);  // a second attempt would skip this message too
  cluster.cut(1, 2);
  simulation::network::unblock(two, one);
  cluster.heal();
  const auto* lost = client.response().body_as_ErrorReply();
  REQUIRE(lost != nullptr);
  CHECK(link::error_of(*lost).code == ErrorCode::kConnectionLost);
  simulation::sleep(5 * simulation::kSecond);
  at(1, [&](Partition& p) { CHECK(position(p) == 1); });
}

TEST_CASE("a deletion while commits stall keeps the sequences of the producers") {
  ScriptedCluster cluster(2, Copies{.replicas = {1, 2}, .min_in_sync = 2});
  REQUIRE(cluster.until_serving(1));
  for (std::uint64_t sequence = 0; sequence < 3; ++sequence) REQUIRE(cluster.produce(1, sequence));
  cluster.cut(1, 2);
  std::ignore = cluster.produce_lightly(1, 3);  // No snapshot of the end can be committed now.
  REQUIRE(cluster.until(1, [](Partition& p) { return p.core().durable_offset() == 4; }));
  std::vector<std::uint8_t> before;
  REQUIRE(cluster.until(1, [&](Partition& p) {
    before = p.core().producers().encode(4);
    p.advance_start(3);
    return true;
  }));
  storage::StorageShard& shard = cluster.disk(1).shard();
  const auto log = [&] { return *shard.log_state(data_log(kPartition)); };
  REQUIRE(cluster.until(1, [&](Partition&) { return log().start_offset == 3; }));
  CHECK(ProducerSnapshot::recover(shard, kPartition, log())->table.encode(4) == before);
}

}  // namespace
}  // namespace andyx::server::testing
