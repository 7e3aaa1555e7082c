#include "server/core/cluster/verdicts.h"

#include <doctest/doctest.h>

#include "server/core/cluster/cluster_status.h"
#include "server/core/cluster/loss_meter.h"
#include "server/core/cluster/safe_to_stop.h"
#include "server/core/metadata/distances.h"
#include "tests/server/core/cluster/running_core.h"

namespace andyx::server::test {
namespace {

using NodeSet = std::set<NodeId>;
constexpr auto kSilence = &PeerObservation::silent_ms, kDelay = &PeerObservation::delay_ms;

// Node 1 is the controller. All nodes observe each other, and find nothing at first.
struct ObservedCluster : RunningCore {
  // `zones` is empty, or has a letter for each node.
  explicit ObservedCluster(NodeId nodes = 3, std::string_view zones = {},
                           FeatureLevel level = kSupportedFeatureLevel)
      : RunningCore(nodes) {
    for (NodeId node = 1; node <= nodes; ++node) {
      health[node].feature_level = level;
      if (!zones.empty()) request(SetNodeZoneCommand{node, 1, std::string(1, zones[node - 1])});
    }
    run(600);
    REQUIRE(cluster.image().feature_level == level);
    for (NodeId node = 1; node <= nodes; ++node) {
      health[node].observations = {.commit_ms = 2, .has_recent_commit = true};
      for (const NodeId peer : ObserverRing(cluster.image()).observed_by(node))
        health[node].observations.peers.push_back({peer, cluster.incarnation(peer), true});
    }
    REQUIRE(cluster.create("orders", 2 * nodes, 3).status);
    publish();
    run(6'000);
  }

  PeerObservation& link(NodeId from, NodeId to) {
    return *std::ranges::find(health[from].observations.peers, to, &PeerObservation::node);
  }
  void set_silence(NodeId node, std::uint32_t ms) {
    for (const NodeId observer : ObserverRing(cluster.image()).observers_of(node))
      link(observer, node).silent_ms = ms;
  }
  // Changes both directions of the observed links between two sets of nodes.
  void set_links(const NodeSet& some, const NodeSet& others,
                 std::uint32_t PeerObservation::* measure, std::uint32_t value) {
    for (auto& [node, says] : health) {
      for (PeerObservation& peer : says.observations.peers) {
        if ((some.contains(node) && others.contains(peer.node)) ||
            (others.contains(node) && some.contains(peer.node)))
          peer.*measure = value;
      }
    }
  }
  NodeSet demoted() const {
    NodeSet nodes;
    for (const NodeRecord& node : cluster.image().nodes) {
      if (node.is_demoted()) nodes.insert(node.id);
    }
    return nodes;
  }
  void set_commit_ms(NodeId node, std::uint32_t ms) { health[node].observations.commit_ms = ms; }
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

TEST_CASE("one failing link demotes one end after a wait, but not the controller") {
  for (const NodeId other : {1, 2}) {
    ObservedCluster running;
    running.set_links({3}, {other}, kSilence, 60'000);
    running.run(4'500);
    CHECK(running.demoted().empty());
    CHECK(running.codes() == Codes{"link_failing", "link_failing"});
    CHECK_FALSE(running.is_safe_to_stop(3 - other));
    running.run(60'000);
    CHECK(running.demoted() == NodeSet{3});
    CHECK(running.codes() == Codes{"node_unreachable"});
    CHECK(running.count("node 3 is healthy") == 0);
  }
}

TEST_CASE("the verdict does not depend on the order in which the links of a node go bad") {
  for (const auto measure : {kSilence, kDelay}) {
    for (const auto [sick, first, second] :
         {std::array<NodeId, 3>{1, 2, 3}, {2, 3, 1}, {2, 1, 3}}) {
      for (const std::int64_t gap_ms : {900, 20'000}) {
        ObservedCluster running;
        running.set_links({sick}, {first}, measure, 2'000);
        running.run(gap_ms);
        running.set_links({sick}, {second}, measure, 2'000);
        running.run(measure == kSilence ? 900 : 12'000);
        CHECK(running.demoted() == NodeSet{sick});
        CHECK(running.codes().size() == 1);
      }
    }
  }
}

TEST_CASE("the nodes of a slow zone are demoted, whatever their ids are") {
  for (const std::string_view zones : {"abcabc", "aabbcc", "aaaaabbbbbccccc"}) {
    const auto size = static_cast<NodeId>(zones.size());
    ObservedCluster running(size, zones);
    NodeSet slow, others;
    for (NodeId node = 1; node <= size; ++node)
      (zones[node - 1] == 'b' ? slow : others).insert(node);
    running.set_links(slow, others, kDelay, 400);
    running.run(12'000);
    CHECK(running.demoted() == slow);
    CHECK(running.codes() == Codes(slow.size(), "node_slow"));
  }
}

TEST_CASE("a broken link between two zones demotes one, and its repair blames no other node") {
  ObservedCluster running(6, "abcabc");
  running.set_links({2, 5}, {3, 6}, kSilence, 2'000);
  running.run(6'000);
  CHECK(running.demoted() == NodeSet{3, 6});
  running.set_links({2}, {3, 6}, kSilence, 0);
  running.run(3'000);
  CHECK(running.demoted() == NodeSet{3, 6});
  running.set_links({5}, {3, 6}, kSilence, 0);
  running.run(16'000);
  CHECK(running.demoted().empty());
}

TEST_CASE("slow links that only half of the nodes explain are overload") {
  ObservedCluster running(6);
  running.set_links({1, 2, 3}, {1, 2, 3, 4, 5, 6}, kDelay, 400);
  running.run(60'000);
  CHECK(running.codes().empty());
}

TEST_CASE("an unreachable node takes the place of a slow one") {
  ObservedCluster running;
  running.set_commit_ms(2, 900);
  running.run(12'000);
  CHECK(running.demoted() == NodeSet{2});
  running.set_silence(3, 2'000);
  running.run(900);
  CHECK(running.demoted() == NodeSet{3});
  CHECK(running.codes() == Codes{"node_slow", "node_unreachable"});
}

TEST_CASE("a slow node stays demoted through its own restart and the absence of an observer") {
  ObservedCluster running;
  running.set_links({3}, {1, 2}, kDelay, 300);
  running.run(12'000);
  running.link(1, 3).incarnation = running.link(2, 3).incarnation = 2;
  running.restart(3);
  running.run(60'000);
  running.beating.erase(2);
  running.run(60'000);
  CHECK(running.verdict(3) == NodeVerdict::kSlow);
  CHECK(running.count("node 3 is healthy") == 0);
  running.set_links({3}, {1, 2}, kDelay, 0);
  running.run(16'000);
  CHECK(running.verdict(3) == NodeVerdict::kHealthy);
}

TEST_CASE("the distance between two zones only falls, and ends with their last node") {
  ObservedCluster running(4, "abcb");
  const auto distance = [&](NodeId from, NodeId to) {
    return distance_ms(running.cluster.image(), from, to);
  };
  CHECK_FALSE(distance(1, 2));
  for (const auto& [ping_ms, stored_ms] : {std::pair(200U, 200U), {400U, 200U}, {150U, 150U}}) {
    running.link(1, 2).fastest_ms = ping_ms;
    running.run(600);
    CHECK(distance(4, 1) == stored_ms);
  }
  CHECK(running.count("distances") == 2);

  RegisterNodeCommand node{.node_id = 5,
                           .disk_id = {1, 5},
                           .incarnation = 1,
                           .host = "far",
                           .port = 6540,
                           .feature_level = kSupportedFeatureLevel};
  running.request(node);
  running.request(RecordDistancesCommand{5, {{1, 7}}});
  CHECK(distance(1, 5) == 7U);
  running.request(RemoveNodeCommand{5});
  node.disk_id = {2, 5};
  running.request(node);
  CHECK_FALSE(distance(1, 5));
}

TEST_CASE("during an upgrade, no distance is stored, and a restart ends a verdict") {
  ObservedCluster running(3, {}, kOldestServedLevel);
  running.link(1, 2).fastest_ms = 1;
  running.set_commit_ms(3, 900);
  running.run(12'000);
  CHECK(running.count("distances") == 0);
  CHECK_FALSE(running.cluster.wish(RecordDistancesCommand{1, {{2, 1}}}).status);
  CHECK(running.verdict(3) == NodeVerdict::kSlow);
  running.restart(3);
  CHECK(running.verdict(3) == NodeVerdict::kHealthy);
}

TEST_CASE("a disk is compared only with those that write about as much") {
  ObservedCluster running(6);
  for (NodeId node = 1; node <= 6; ++node) {
    running.health[node].observations.recent_bytes = node > 3 ? 1'000 : 600;
    running.set_commit_ms(node, node > 3 ? 900 : 2);
  }
  SUBCASE("three nodes share a hot partition") {}
  SUBCASE("one node has a hot partition") {
    running.health[6].observations.recent_bytes = 3'000;
    for (const NodeId node : {4, 5}) running.set_commit_ms(node, 2);
  }
  running.run(30'000);
  CHECK(running.codes().empty());
  running.set_commit_ms(2, 900);
  running.run(9'000);
  CHECK(running.demoted() == NodeSet{2});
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
  for (std::uint32_t round = 1; round <= 16; ++round) {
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
  running.health[3].observations.has_recent_commit = false;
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
  running.health[3].observations.has_new_address = true;
  running.link(1, 3).incarnation = running.link(2, 3).incarnation = 2;
  running.restart(3);
  running.run(29'000);
  CHECK(running.core.verdicts().verdict_of(3) == NodeVerdict::kStarting);
  CHECK(running.verdict(3) == NodeVerdict::kHealthy);
  CHECK(running.codes().empty());
  CHECK(running.mains(3) == 0);
  CHECK_FALSE(running.is_safe_to_stop(2));
  running.health[3].observations.has_new_address = false;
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

TEST_CASE(
    "a controller that stops hearing the other nodes in turn resigns before the second expiry") {
  ObservedCluster running;
  SUBCASE("with Raft") { running.core.raft_seen({1, 2, 3}, {}, running.now); }
  SUBCASE("with a database") {}
  running.beating.erase(2);
  running.run(30'000);
  CHECK(running.count("lost 2/1") == 1);
  running.beating.erase(3);
  running.core.probe_answered(2, running.now);
  running.run(2'500);
  CHECK(running.core.take_resignation());
  CHECK(running.count("lost 3/1") == 0);
}

TEST_CASE("a voter that is offline but sends heartbeats does not prevent an expiry") {
  ObservedCluster running;
  running.core.raft_seen({1, 2, 3}, {}, running.now);
  running.health[2].stopping = true;
  running.run(3'000);
  REQUIRE_FALSE(running.cluster.image().find_node(2)->alive);
  running.beating.erase(3);
  running.run(2'000);
  CHECK(running.count("lost 3/1") == 1);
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
  running.set_links({3}, {1, 2}, &PeerObservation::lost_pings, 10);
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
  running.health[2].observations.unconnected_voters = {3};
  running.run(5'000);
  CHECK(running.codes().empty());
  running.health[3].observations.unconnected_voters = {2};
  running.run(3'000);
  CHECK(running.codes() == Codes{"link_failing"});
  CHECK(running.mains(3) == 2);
  CHECK_FALSE(running.is_safe_to_stop(1));
  CHECK(running.is_safe_to_stop(3));
  running.health[3].observations.unconnected_voters = {};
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
