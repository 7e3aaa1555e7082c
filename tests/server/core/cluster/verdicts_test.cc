#include "server/core/cluster/verdicts.h"

#include <doctest/doctest.h>

#include "server/core/cluster/cluster_status.h"
#include "server/core/cluster/loss_meter.h"
#include "server/core/cluster/safe_to_stop.h"
#include "tests/server/core/cluster/running_core.h"

namespace andyx::server::test {
namespace {

// Node 1 is the controller. All nodes observe each other, and find nothing at first.
struct ObservedCluster : RunningCore {
  explicit ObservedCluster(NodeId nodes = 3) : RunningCore(nodes) {
    for (NodeId node = 1; node <= nodes; ++node) {
      health[node].feature_level = kOldestServedLevel;
      health[node].observations = Observations{.commit_ms = 2, .has_recent_commit = true};
      for (const NodeId peer : ObserverRing(cluster.image()).observed_by(node))
        health[node].observations->peers.push_back({peer, cluster.incarnation(peer), true});
    }
    run(600);
    REQUIRE(cluster.create("orders", 2 * nodes, 3).status);
    publish();
    run(6'000);
    REQUIRE(cluster.image().feature_level == kOldestServedLevel);
  }

  PeerObservation& link(NodeId from, NodeId to) {
    return *std::ranges::find(health[from].observations->peers, to, &PeerObservation::node);
  }
  void set_silence(NodeId node, std::uint32_t ms) {
    for (const NodeId observer : ObserverRing(cluster.image()).observers_of(node))
      link(observer, node).silent_ms = ms;
  }
  void set_commit_ms(NodeId node, std::uint32_t ms) { health[node].observations->commit_ms = ms; }
  void request(const Wish& wish) {
    REQUIRE(cluster.wish(wish).status);
    publish();
  }

  // Its observers have not reached the new incarnation, but it fetches and joins the in-sync sets.
  void restart(NodeId node) {
    request(NodeLostCommand{node, 1});
    request(RegisterNodeCommand{.node_id = node,
                                .disk_id = cluster.image().find_node(node)->disk_id,
                                .incarnation = 2,
                                .host = "moved",
                                .port = 6540,
                                .feature_level = cluster.image().feature_level});
    run(300);
  }

  NodeVerdict verdict(NodeId node) const { return cluster.image().find_node(node)->verdict; }
  std::uint32_t mains(NodeId node) const { return cluster.image().loads.of(node).mains; }
  std::vector<std::string> codes() const {
    std::vector<std::string> all;
    for (const Problem& problem : problems_of(core.verdicts().findings()))
      all.push_back(problem.code);
    return all;
  }
  bool is_safe_to_stop(NodeId node) const {
    return safe_to_stop(cluster.image(), node, {1, 2, 3}, {}, core.verdicts().findings()).safe;
  }

  const TopicId topic = 1;
};

using Codes = std::vector<std::string>;

TEST_CASE("a node that its observers cannot reach loses its mains until it has recovered") {
  ObservedCluster running;
  running.set_silence(3, 2'000);
  running.run(600);
  CHECK(running.verdict(3) == NodeVerdict::kUnreachable);
  CHECK(running.mains(3) == 0);
  CHECK(running.codes() == Codes{"node_unreachable"});
  CHECK_FALSE(running.is_safe_to_stop(2));
  CHECK(running.is_safe_to_stop(3));
  running.set_silence(3, 0);
  running.run(14'000);
  CHECK(running.verdict(3) == NodeVerdict::kUnreachable);
  running.run(2'000);
  CHECK(running.verdict(3) == NodeVerdict::kHealthy);
  running.run(30'000);
  CHECK(running.mains(3) == 2);

  running.set_silence(3, 2'000);
  running.run(600);
  running.set_silence(3, 0);
  running.run(29'000);
  CHECK(running.verdict(3) == NodeVerdict::kUnreachable);  // A relapse doubles the time.
  running.run(2'000);
  CHECK(running.verdict(3) == NodeVerdict::kHealthy);
}

TEST_CASE("the mains of an unreachable node move to followers that it has already removed") {
  ObservedCluster running;
  running.catching_up = false;
  for (std::uint32_t index = 0; index < 6; ++index) {
    if (running.cluster.at(running.topic, index).main != 3) continue;
    REQUIRE(running.cluster.propose({3}, running.topic, index).status);
    CHECK(running.cluster.at(running.topic, index).eligible.size() == 2);
  }
  running.publish();
  running.set_silence(3, 2'000);
  running.run(600);
  CHECK(running.mains(3) == 0);
}

TEST_CASE("one failing link demotes nobody") {
  ObservedCluster running;
  running.link(2, 3).silent_ms = running.link(3, 2).silent_ms = 60'000;
  running.link(2, 3).delay_ms = 60'000;
  running.run(60'000);
  CHECK(running.core.view().ailing.empty());
  CHECK(running.codes() == Codes{"link_failing", "link_failing"});
  CHECK_FALSE(running.is_safe_to_stop(1));
}

TEST_CASE("a node that has been offline is not unreachable while its peers reconnect") {
  ObservedCluster running;
  running.beating.erase(3);
  running.run(2'000);
  running.set_silence(3, 2'000);
  running.run(3'000);
  running.beating.insert(3);
  running.run(2'400);
  running.set_silence(3, 0);
  running.run(5'000);
  CHECK(running.count("node 3 is unreachable") == 0);
}

TEST_CASE("fetches that fail count although pings succeed") {
  ObservedCluster running;
  for (const PartitionRecord& p : running.cluster.image().find_topic(running.topic)->partitions()) {
    if (p.main != 3) continue;
    running.health[1].failing_pulls.push_back(p.partition_id);
    running.health[2].failing_pulls.push_back(p.partition_id);
  }
  running.run(600);
  CHECK(running.verdict(3) == NodeVerdict::kUnreachable);
}

TEST_CASE("a voter counts only while Raft reaches it") {
  ObservedCluster running;
  for (std::uint32_t round = 1; round <= 6; ++round) {
    running.core.raft_seen({1, 2, 3}, {{2, round}, {3, 7}}, running.now);
    running.run(500);
  }
  CHECK(running.verdict(3) == NodeVerdict::kUnreachable);
  CHECK_FALSE(running.is_safe_to_stop(2));
  const ClusterFacts facts{
      .controller = 1, .voters = {1, 2, 3}, .findings = running.core.verdicts().findings()};
  CHECK(describe_voters(running.cluster.image(), facts).contains("2 online"));
}

TEST_CASE("a voter is not blamed for a Raft link that the controller cannot establish") {
  ObservedCluster running;
  running.link(1, 2).silent_ms = running.link(1, 3).silent_ms = 1'500;
  for (std::uint32_t round = 1; round <= 6; ++round) {
    running.core.raft_seen({1, 2, 3}, {{2, round}, {3, 7}}, running.now);
    running.run(500);
  }
  CHECK(running.verdict(3) == NodeVerdict::kHealthy);
  CHECK_FALSE(running.is_safe_to_stop(2));
}

TEST_CASE("a node is slow only if it is much slower than its peers for several seconds") {
  ObservedCluster running;
  for (const NodeId node : {1, 2, 3}) running.set_commit_ms(node, node == 3 ? 900 : 300);
  running.run(60'000);
  CHECK(running.codes().empty());
  for (const NodeId node : {1, 2}) running.set_commit_ms(node, 2);
  running.run(6'000);
  CHECK(running.codes().empty());
  running.run(2'000);
  CHECK(running.verdict(3) == NodeVerdict::kSlow);
  CHECK(running.codes() == Codes{"node_slow"});
}

TEST_CASE("a disk that stalls half of the time is slow, and one that keeps hanging is unstable") {
  ObservedCluster running;
  for (int stall = 0; stall < 8; ++stall) {
    running.set_commit_ms(3, stall % 2 == 0 ? 900 : 2);
    running.run(1'800);
  }
  CHECK(running.verdict(3) == NodeVerdict::kSlow);

  ObservedCluster hanging;
  for (int hang = 0; hang < 6; ++hang) {
    hanging.health[3].oldest_write_ms = hang % 2 == 0 ? 2'500 : 0;
    hanging.run(hang % 2 == 0 ? 900 : 30'000 - 4'500 * hang);
  }
  CHECK(hanging.verdict(3) == NodeVerdict::kUnstable);
}

TEST_CASE("an old slow commit of an idle node is no evidence") {
  ObservedCluster running;
  running.set_commit_ms(3, 900);
  running.health[3].observations->has_recent_commit = false;
  running.run(60'000);
  CHECK(running.codes().empty());
}

TEST_CASE("a verdict is only reported if half of the nodes would be out, or if demotion is off") {
  ObservedCluster running;
  SUBCASE("another node is demoted") { running.request(DemoteNodeCommand{2, true}); }
  SUBCASE("automatic demotion is off") { running.request(DemoteNodeCommand{0, false}); }
  running.set_commit_ms(3, 900);
  running.run(20'000);
  CHECK(running.verdict(3) == NodeVerdict::kHealthy);
  CHECK(running.mains(3) > 0);
  CHECK(running.codes() == Codes{"node_slow"});
}

TEST_CASE("a node is unstable from its third outage, unless the others were silent too") {
  ObservedCluster running(5);
  const auto interrupt = [&](std::initializer_list<NodeId> nodes) {
    for (const NodeId node : nodes) running.beating.erase(node);
    running.run(3'000);
    running.beating.insert(nodes);
    running.run(9'000);
  };
  for (int outage = 0; outage < 3; ++outage) interrupt({4, 5});
  for (int outage = 0; outage < 2; ++outage) interrupt({3});
  CHECK(running.codes().empty());
  interrupt({3});
  CHECK(running.verdict(3) == NodeVerdict::kUnstable);
  CHECK(running.codes() == Codes{"node_unstable"});
}

TEST_CASE("a node that has restarted is starting until its observers have reached it") {
  ObservedCluster running;
  running.request(RegisterNodeCommand{.node_id = 3,
                                      .disk_id = running.cluster.image().find_node(3)->disk_id,
                                      .incarnation = 2,
                                      .host = "moved",
                                      .port = 6540,
                                      .feature_level = kSupportedFeatureLevel});
  running.run(600);
  CHECK(running.core.verdicts().verdict_of(3) == NodeVerdict::kStarting);
  CHECK(running.codes().empty());
  CHECK_FALSE(running.is_safe_to_stop(2));
  running.run(3'000);
  CHECK(running.verdict(3) == NodeVerdict::kStarting);
  CHECK(running.mains(3) == 0);
  running.link(2, 3).incarnation = running.link(1, 3).incarnation = 2;
  running.link(1, 3).has_responded = false;
  running.run(30'000);
  CHECK(running.verdict(3) == NodeVerdict::kStarting);
  CHECK(running.mains(3) == 0);
  SUBCASE("all have reached it") {
    running.link(1, 3).has_responded = true;
    running.run(400);
  }
  SUBCASE("one link stays broken") { running.run(30'000); }
  CHECK(running.verdict(3) == NodeVerdict::kHealthy);
}

TEST_CASE(
    "a node with a new address is starting, but not sick, while clients may have the old one") {
  ObservedCluster running;
  running.health[3].observations->has_new_address = true;
  running.link(1, 3).incarnation = running.link(2, 3).incarnation = 2;
  running.restart(3);
  running.run(29'000);
  CHECK(running.core.verdicts().verdict_of(3) == NodeVerdict::kStarting);
  CHECK(running.verdict(3) == NodeVerdict::kHealthy);
  CHECK(running.codes().empty());
  CHECK(running.mains(3) == 0);
  CHECK_FALSE(running.is_safe_to_stop(2));
  running.health[3].observations->has_new_address = false;
  running.run(30'000);
  CHECK(running.is_safe_to_stop(2));
  CHECK(running.mains(3) == 2);
}

TEST_CASE("a node is starting until it has applied its own registration") {
  ObservedCluster running;
  running.health[3].version = running.cluster.image().position;
  running.health[3].image_hash = running.cluster.image().hash();
  running.link(1, 3).incarnation = running.link(2, 3).incarnation = 2;
  running.restart(3);
  running.run(90'000);
  CHECK(running.core.verdicts().verdict_of(3) == NodeVerdict::kStarting);
  CHECK(running.mains(3) == 0);
  running.health[3].version = running.health[3].image_hash = 0;
  running.run(30'000);
  CHECK(running.mains(3) == 2);
}

TEST_CASE("a starting node takes over only the mains that no other node can take") {
  for (const bool crashes : {false, true}) {
    ObservedCluster running;
    running.restart(3);
    running.catching_up = false;
    running.request(ElectMainCommand{.topic_id = running.topic, .partition = 0, .node = 2});
    REQUIRE(running.cluster.propose({2, 3}).status);
    running.publish();
    REQUIRE(running.mains(2) > 1);
    if (crashes) {
      running.beating.erase(2);
      running.core.connection_closed(2, running.now);
    } else {
      running.health[2].stopping = true;
    }
    running.run(900);
    CHECK(running.mains(2) == 0);
    CHECK(running.mains(3) == 1);
    CHECK(running.cluster.at().main == 3);
  }
}

TEST_CASE("a controller that hears no other voter resigns instead of expiring their sessions") {
  ObservedCluster running;
  SUBCASE("with Raft") {
    running.core.raft_seen({1, 2, 3}, {}, running.now);
    running.link(1, 2).silent_ms = running.link(1, 3).silent_ms = 1'000;
  }
  SUBCASE("with a database, if they respond to its pings") {}
  running.beating = {1};
  running.run(1'000);
  CHECK_FALSE(running.core.take_resignation());
  running.run(4'000);
  CHECK(running.core.take_resignation());
  CHECK(running.count("lost 2/1") + running.count("lost 3/1") == 0);
}

TEST_CASE("with a database, a controller expires the sessions of nodes that are really down") {
  ObservedCluster running;
  running.beating = {1};
  running.link(1, 2).silent_ms = running.link(1, 3).silent_ms = 1'000;
  running.run(2'000);
  CHECK_FALSE(running.core.take_resignation());
  CHECK(running.count("lost 2/1") + running.count("lost 3/1") == 2);
}

TEST_CASE("an operator's demotion yields only to a node that stops") {
  ObservedCluster running;
  running.request(DemoteNodeCommand{1, true});
  running.run(300);
  CHECK(running.mains(1) == 0);
  CHECK(running.core.take_resignation());
  CHECK_FALSE(running.cluster.wish(ElectMainCommand{running.topic, 0, 1}).status);
  running.health[2].stopping = running.health[3].stopping = true;
  running.run(600);
  CHECK(running.mains(1) == 6);
}

TEST_CASE("a new controller keeps the verdicts of the previous one") {
  ObservedCluster running;
  running.set_commit_ms(3, 900);
  running.run(12'000);
  running.core.lead(running.now);
  running.run(60'000);
  CHECK(running.count("node 3 is healthy") == 0);
}

TEST_CASE("a node that loses packets on all of its links is slow, unless all nodes do") {
  ObservedCluster running;
  running.link(1, 3).lost_pings = running.link(3, 1).lost_pings = 10;
  running.run(30'000);
  CHECK(running.codes().empty());
  running.link(2, 3).lost_pings = running.link(3, 2).lost_pings = 10;
  SUBCASE("one node") {
    running.run(6'000);
    CHECK(running.codes().empty());
    running.run(6'000);
    CHECK(running.verdict(3) == NodeVerdict::kSlow);
    CHECK(running.codes() == Codes{"node_slow"});
  }
  SUBCASE("all nodes") {
    running.link(1, 2).lost_pings = running.link(2, 1).lost_pings = 5;
    running.run(30'000);
    CHECK(running.codes().empty());
  }
}

TEST_CASE("a link is measured for as long as it loses packets") {
  LossMeter meter;
  REQUIRE(meter.begin());
  CHECK_FALSE(meter.begin());
  for (std::uint32_t i = 0; i < kPingsPerSeries; ++i) REQUIRE(meter.pinged(i % 20 == 0, 1'000));
  CHECK(meter.lost_pings(2'000) == 10);
  CHECK(meter.lost_pings(6'000) == 0);
  for (std::uint32_t i = 1; i < kPingsPerSeries; ++i) REQUIRE(meter.pinged(i == 1, 2'000));
  CHECK_FALSE(meter.pinged(false, 2'000));
  CHECK(meter.lost_pings(2'000) == 1);
}

TEST_CASE("the controller is not safe to stop while its followers have no Raft connection") {
  ObservedCluster running;
  running.health[2].observations->unconnected_voters = {3};
  running.run(5'000);
  CHECK(running.codes().empty());
  running.health[3].observations->unconnected_voters = {2};
  running.run(3'000);
  CHECK(running.codes() == Codes{"link_failing"});
  CHECK(running.mains(3) == 2);
  CHECK_FALSE(running.is_safe_to_stop(1));
  CHECK(running.is_safe_to_stop(3));
  running.health[3].observations->unconnected_voters = {};
  running.run(600);
  CHECK(running.is_safe_to_stop(1));
}

TEST_CASE("a node that accepts no new connection is reported, but not demoted") {
  ObservedCluster running;
  running.link(1, 3).connect_error = running.link(2, 3).connect_error =
      "the certificate has expired";
  running.run(600);
  CHECK(running.codes() == Codes{"connections_failing"});
  CHECK(running.mains(3) == 2);
  CHECK_FALSE(running.is_safe_to_stop(2));
}

}  // namespace
}  // namespace andyx::server::test
