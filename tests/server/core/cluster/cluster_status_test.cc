// What an operator is told of the cluster.
#include "server/core/cluster/cluster_status.h"

#include <doctest/doctest.h>

#include "server/core/cluster/safe_to_stop.h"
#include "tests/server/core/metadata/cluster_history.h"

namespace andyx::server::test {
namespace {

// Every online node has reported.
ClusterFacts facts_of(const Cluster& cluster, std::vector<NodeId> voters) {
  ClusterFacts facts{.controller = 1, .voters = std::move(voters), .self = 1};
  for (const NodeRecord& node : cluster.image().nodes) {
    if (node.alive) facts.reports[node.id] = {};
  }
  return facts;
}

ClusterSummary summary_of(const Image& image, const ClusterFacts& facts) {
  return summarize(image, count_partitions(image), facts);
}

ClusterSummary of(const Cluster& cluster, std::vector<NodeId> voters, NodeId controller = 1,
                  std::string silence = {}) {
  ClusterFacts facts = facts_of(cluster, std::move(voters));
  facts.controller = controller;
  facts.silence = std::move(silence);
  return summary_of(cluster.image(), facts);
}

// Returns a copy of the image in which `change` has been applied to every node.
template <typename Change>
Image with_nodes(const Cluster& cluster, Change change) {
  Image image = cluster.image();
  for (NodeRecord node : cluster.image().nodes) {
    change(node);
    image.nodes.put(std::make_shared<const NodeRecord>(std::move(node)));
  }
  return image;
}

bool says(const ClusterSummary& summary, const std::string& text) {
  return summary.note.find(text) != std::string::npos;
}

TEST_CASE("online: one node alone, and three with every copy in sync") {
  Cluster one(1);
  REQUIRE(one.create("t", 2, 1).status);
  const ClusterSummary alone = of(one, {1});
  CHECK(alone.status == "online");
  CHECK(alone.partitions == 2);
  CHECK(alone.note.empty());
  Cluster three(3);
  REQUIRE(three.create("t", 4, 3).status);
  const ClusterSummary whole = of(three, {1, 2, 3});
  CHECK(whole.status == "online");
  CHECK(whole.under_replicated == 0);
  CHECK(whole.note.empty());
  CHECK(whole.healthy);
}

TEST_CASE("partially-online while a node is away, recovering until its copies are in sync again") {
  Cluster cluster(3);
  REQUIRE(cluster.create("t", 1, 3).status);
  REQUIRE(cluster.lose(3).status);
  const ClusterSummary away = of(cluster, {1, 2, 3});
  CHECK(away.status == "partially-online");
  CHECK(away.under_replicated == 1);
  CHECK(away.without_main == 0);
  CHECK(says(away, "2 of 3 metadata voters are online; a majority requires 2"));
  CHECK(says(away, "1 node is offline"));
  CHECK(says(away, "1 partition has fewer in-sync replicas"));
  REQUIRE(cluster.find(3).status);
  const ClusterSummary back = of(cluster, {1, 2, 3});
  CHECK(back.status == "recovering");
  CHECK(back.under_replicated == 1);
  REQUIRE(cluster.join(3).status);
  CHECK(of(cluster, {1, 2, 3}).status == "online");
}

TEST_CASE("a partition without main is counted, and told") {
  Cluster cluster(2);
  REQUIRE(cluster.create("t", 2, 1).status);
  REQUIRE(cluster.lose(2).status);
  const ClusterSummary summary = of(cluster, {1});
  CHECK(summary.without_main == 1);
  CHECK(summary.status == "partially-online");
  CHECK(says(summary, "1 partition has no main"));
}

TEST_CASE("a cluster with all of its nodes is partially-online while a partition has no main") {
  Cluster cluster(2);
  REQUIRE(cluster.create("t", 1, 2).status);
  const NodeId last = cluster.at().main;
  const NodeId behind = last == 1 ? 2 : 1;
  REQUIRE(cluster.lose(behind).status);
  REQUIRE(cluster.lose(last).status);
  REQUIRE(cluster.find(behind).status);
  REQUIRE(cluster.add_node(last, 2, false).status);  // its disk has lost what was durable
  const ClusterSummary summary = of(cluster, {1});
  CHECK_FALSE(says(summary, "offline"));
  CHECK(summary.without_main == 1);
  CHECK(summary.status == "partially-online");
}

TEST_CASE("offline: without a controller, or when it does not answer") {
  Cluster cluster(3);
  CHECK(of(cluster, {1, 2, 3}, 0).status == "offline");
  const ClusterSummary silent = of(cluster, {1, 2, 3}, 2, "node 2: no answer");
  CHECK(silent.status == "offline");
  CHECK(says(silent, "the controller did not respond: node 2: no answer"));
}

TEST_CASE("two nodes have one voter, and that is told") {
  CHECK(says(of(Cluster(2), {1}), "2 nodes share one metadata voter"));
  CHECK(of(Cluster(3), {1, 2, 3}).note.empty());
}

TEST_CASE("an async topic has one copy in the set; its observers are missed, too") {
  Cluster cluster(3);
  REQUIRE(cluster.create("t", 1, 3, true).status);
  CHECK(of(cluster, {1, 2, 3}).under_replicated == 0);
  const NodeId observer = cluster.at().observers.front();
  REQUIRE(cluster
              .apply(ChangeReplicasCommand{
                  .topic_id = 1, .version = cluster.at().version, .remove = observer})
              .status);
  CHECK(of(cluster, {1, 2, 3}).under_replicated == 1);
}

TEST_CASE("copies that no node could hold are not missing") {
  Cluster cluster(3);
  REQUIRE(cluster.create("t", 1, 3).status);
  REQUIRE(cluster.lose(3).status);
  const NodeId gone = 3;
  REQUIRE(cluster
              .apply(ChangeReplicasCommand{
                  .topic_id = 1, .version = cluster.at().version, .remove = gone})
              .status);
  CHECK(of(cluster, {1, 2}).under_replicated == 1);
  REQUIRE(cluster.apply(RemoveNodeCommand{gone}).status);
  CHECK(of(cluster, {1, 2}).under_replicated == 0);
}

TEST_CASE("a drain says when it is done, and when it cannot be") {
  Cluster cluster(2);
  REQUIRE(cluster.create("t", 1, 1).status);
  const NodeId holder = cluster.at().main;
  const NodeId empty = holder == 1 ? 2 : 1;
  const auto drain = [&](NodeId node) {
    REQUIRE(cluster.apply(DrainNodeCommand{node, true}).status);
  };
  drain(holder);
  CHECK_FALSE(says(of(cluster, {1}), "drain"));
  drain(empty);
  const ClusterSummary both = of(cluster, {1});
  CHECK(says(both, "node " + std::to_string(empty) + " is drained and can be removed"));
  CHECK(says(both, "node " + std::to_string(holder) + " is draining, and no other node can"));
}

TEST_CASE("a drain that never ends says why, and what to do") {
  Cluster cluster(3);
  REQUIRE(cluster.create("t", 1, 3).status);
  REQUIRE(cluster.apply(DrainNodeCommand{2, true}).status);
  CHECK(says(of(cluster, {1, 2, 3}),
             "node 2 is draining, and cannot be emptied: topic default/default/default/t requires "
             "3 replicas, but only 2 nodes would remain"));
  CHECK(
      says(of(cluster, {1, 2, 3}), "topic alter default/default/default/t --replication-factor 2"));
  const auto note = [&] { return node_note(cluster.image(), *cluster.image().find_node(2), {}); };
  CHECK(note().starts_with("is draining, and cannot be emptied: "));
  REQUIRE(cluster.add_node(4).status);
  CHECK_FALSE(says(of(cluster, {1, 2, 3}), "drain"));
  CHECK(note().empty());
}

TEST_CASE("a drain that never ends counts the topics that are in its way") {
  Cluster cluster(3);
  REQUIRE(cluster.create("t", 1, 3).status);
  REQUIRE(cluster.create("u", 1, 3).status);
  REQUIRE(cluster.apply(DrainNodeCommand{2, true}).status);
  CHECK(says(of(cluster, {1, 2, 3}), "default/t and 1 other topic require more replicas"));
}

TEST_CASE("the word for a node") {
  NodeRecord node;
  node.id = 2;
  ClusterFacts facts;
  CHECK(status_word(node, facts) == "online");
  facts.reports[2] = {};
  CHECK(status_word(node, facts) == "online");
  node.draining = true;
  CHECK(status_word(node, facts) == "draining");
  facts.reports[2].stopping = true;
  CHECK(status_word(node, facts) == "disconnecting");
  node.alive = false;
  CHECK(status_word(node, facts) == "offline");
}

TEST_CASE("a node whose metadata are not as they should be is told of, with the reason") {
  Cluster cluster(3);
  ClusterFacts facts{
      .controller = 1, .voters = {1, 2, 3}, .reports = {}, .astray = {}, .silence = {}};
  facts.reports[3].metadata_stopped = "the log went back";
  facts.astray[2] = "has other metadata";
  const auto node = [&](NodeId id) { return *cluster.image().find_node(id); };
  const auto note = [&](NodeId id) { return node_note(cluster.image(), node(id), facts); };
  CHECK(status_word(node(1), facts) == "online");
  CHECK(note(1).empty());
  CHECK(status_word(node(2), facts) == "disconnecting");
  CHECK(note(2) == "has other metadata");
  CHECK(status_word(node(3), facts) == "disconnecting");
  CHECK(note(3) == "no longer receives metadata updates: the log went back");
  const ClusterSummary summary =
      summarize(cluster.image(), count_partitions(cluster.image()), facts);
  CHECK(summary.status == "partially-online");
  CHECK(says(summary, "node 2 has other metadata"));
  facts.astray.clear();
  const ClusterSummary stopped =
      summarize(cluster.image(), count_partitions(cluster.image()), facts);
  CHECK(stopped.status == "partially-online");
  CHECK(says(stopped, "node 3 no longer receives metadata updates: the log went back"));
}

TEST_CASE("a node that stores nothing is told of with the remedy, and leads nothing") {
  Cluster cluster(3);
  ClusterFacts facts{
      .controller = 1, .voters = {1, 2, 3}, .reports = {}, .astray = {}, .silence = {}};
  facts.reports[2].storage_problem = "the disk is full: delete something";
  const ClusterSummary summary =
      summarize(cluster.image(), count_partitions(cluster.image()), facts);
  CHECK(summary.status == "partially-online");
  CHECK(says(summary, "node 2 cannot store messages: the disk is full: delete something"));
  CHECK(status_word(*cluster.image().find_node(2), facts) == "disconnecting");
}

TEST_CASE("damaged copies and unanswered messages that retention removed are told of") {
  Cluster cluster(3);
  ClusterFacts facts{
      .controller = 1, .voters = {1, 2, 3}, .reports = {}, .astray = {}, .silence = {}};
  facts.reports[1].expired = 6'965;
  const ClusterSummary expired =
      summarize(cluster.image(), count_partitions(cluster.image()), facts);
  CHECK(expired.status == "online");
  CHECK(says(expired, "node 1 deleted 6965 unacknowledged messages"));
  facts.reports[3].damaged = {7};
  const ClusterSummary damaged =
      summarize(cluster.image(), count_partitions(cluster.image()), facts);
  CHECK(damaged.status == "recovering");
  CHECK(says(damaged, "node 3 has corrupt data in its replicas of 1 partition,"));
  CHECK(status_word(*cluster.image().find_node(3), facts) == "online");
}

TEST_CASE("an offline node keeps only its version, and a removed node's report is dropped") {
  Cluster cluster(3);
  ClusterFacts facts = facts_of(cluster, {1, 2, 3});
  facts.reports[9].damaged = {7};
  for (const NodeId node : {2U, 3U})
    facts.reports[node] = {
        .version = 5, .load = MeasuredLoad{.in_rate = 1'000}, .server_version = "0.3.0"};
  REQUIRE(cluster.lose(3).status);
  drop_stale_reports(cluster.image(), facts.reports);
  CHECK_FALSE(facts.reports.contains(9));
  CHECK(facts.reports.at(2).load.has_value());
  CHECK_FALSE(facts.reports.at(3).load.has_value());
  CHECK(facts.reports.at(3).version == 0);
  CHECK(facts.reports.at(3).server_version == "0.3.0");
}

TEST_CASE("the tolerated failures count only voters that are online") {
  Cluster cluster(5);
  ClusterFacts facts = facts_of(cluster, {1, 2, 3, 4, 5});
  const auto text = [&] { return describe_voters(cluster.image(), facts); };
  CHECK(text() == "Raft on 5 nodes (tolerates the loss of 2 nodes)");
  REQUIRE(cluster.lose(5).status);
  CHECK(text() == "Raft on 5 nodes (4 online; tolerates the loss of 1 more node)");
  REQUIRE(cluster.lose(4).status);
  CHECK(text() == "Raft on 5 nodes (3 online; does not tolerate the loss of another node)");
  facts.silence = "no controller";
  CHECK(text() == "Raft on 5 nodes");
}

TEST_CASE("force-recover is suggested only after a long time without a controller") {
  const Cluster cluster(3);
  const Image image = with_nodes(cluster, [](NodeRecord& node) { node.peer_port = 7'000; });
  ClusterFacts facts = facts_of(cluster, {1, 2, 3});
  facts.silence = "no controller";
  facts.without_controller_ms = kLongWithoutControllerMs - 1;
  CHECK_FALSE(says(summary_of(image, facts), "force-recover"));
  facts.without_controller_ms = kLongWithoutControllerMs;
  CHECK(says(summary_of(image, facts), "force-recover"));
  CHECK(status_word(*image.find_node(1), facts) == "online");
  CHECK(status_word(*image.find_node(2), facts) == "unknown");
  facts.awaited_voters = {2};
  CHECK_FALSE(says(summary_of(image, facts), "force-recover"));
  CHECK(says(summary_of(image, facts), "cluster replace 2 --accept-data-loss"));
}

TEST_CASE("a cluster is not online until the joining nodes are voters") {
  const Cluster cluster(5);
  const Image image = with_nodes(cluster, [](NodeRecord& node) { node.peer_port = 7'000; });
  CHECK(summary_of(image, facts_of(cluster, {1})).status == "recovering");
  CHECK_FALSE(summary_of(image, facts_of(cluster, {1, 2, 3})).healthy);
  CHECK(summary_of(image, facts_of(cluster, {1, 2, 3, 4, 5})).healthy);
  const Image uneven_zones = with_nodes(cluster, [](NodeRecord& node) {
    node.peer_port = 7'000;
    node.zone = node.id <= 3 ? "a" : std::to_string(node.id);
  });
  CHECK(summary_of(uneven_zones, facts_of(cluster, {1, 4, 5})).healthy);
}

TEST_CASE("a cluster is not healthy while a node has not reported or is stopping") {
  const Cluster cluster(3);
  ClusterFacts facts = facts_of(cluster, {1, 2, 3});
  facts.reports.erase(3);
  CHECK_FALSE(summary_of(cluster.image(), facts).healthy);
  CHECK(summary_of(cluster.image(), facts).notes.size() == 1);
  facts.reports[3].stopping = true;
  CHECK_FALSE(summary_of(cluster.image(), facts).healthy);
  CHECK(summary_of(cluster.image(), facts).notes.size() == 1);
}

TEST_CASE("the nodes that keep the feature level from rising are listed") {
  Cluster cluster(4);
  ClusterFacts facts = facts_of(cluster, {1, 2, 3});
  REQUIRE(
      cluster.apply(RaiseFeatureLevelCommand{kOldestServedLevel, {{1, 1}, {2, 1}, {3, 1}, {4, 1}}})
          .status);
  facts.reports[2].feature_level = facts.reports[3].feature_level = kOldestServedLevel;
  const ClusterSummary mixed = summary_of(cluster.image(), facts);
  CHECK(says(mixed, "the feature level stays at 5 until nodes 2, 3 are upgraded"));
  CHECK(mixed.healthy);
  REQUIRE(cluster.lose(4).status);
  CHECK(says(of(cluster, {1, 2, 3}), "the feature level stays at 5 until node 4 is started"));
  Image raised = cluster.image();
  raised.feature_level = kSupportedFeatureLevel;
  CHECK_FALSE(says(summary_of(raised, facts), "feature level"));
}

TEST_CASE("zone violations are reported, and the cluster is not healthy") {
  Cluster cluster(3);
  REQUIRE(cluster.create("t", 2, 3).status);
  REQUIRE(cluster.add_node(4).status);
  const Image image =
      with_nodes(cluster, [](NodeRecord& node) { node.zone = node.id == 4 ? "b" : "a"; });
  const ClusterSummary summary = summary_of(image, facts_of(cluster, {1, 2, 3}));
  CHECK(summary.status == "online");
  CHECK(summary.zone_violations == 2);
  CHECK(summary.voters_violate_zones);
  CHECK(summary.notes.size() == 2);
  CHECK_FALSE(summary.healthy);
}

TEST_CASE("a node that does not serve clients reports the reason and the remedy") {
  const Cluster cluster(1);
  ClusterFacts facts = facts_of(cluster, {1});
  facts.hold =
      Error{.code = ErrorCode::kWrongCluster, .message = "reason", .specific_remedy = "Remedy."};
  const ClusterSummary member = summary_of(cluster.image(), facts);
  CHECK_FALSE(member.healthy);
  CHECK(member.notes == std::vector<std::string>{"node 1 is not ready: reason. Remedy."});
  CHECK(status_word(*cluster.image().find_node(1), facts) == "not-ready");
  facts.silence = "node 1 is not ready";
  CHECK(summary_of(Image{}, facts).notes == member.notes);
}

TEST_CASE("nodes that were left behind or may be replaced are reported") {
  Cluster cluster(3);
  REQUIRE(cluster.lose(3).status);
  const Image image = with_nodes(
      cluster, [](NodeRecord& node) { node.left_behind = node.replaceable = !node.alive; });
  const ClusterSummary summary = summary_of(image, facts_of(cluster, {1, 2, 3}));
  CHECK(says(summary, "node 3 was absent when the cluster moved"));
  CHECK(says(summary, "node 3 is waiting to be replaced"));
}

TEST_CASE("draining an offline node with a partition's only replica says how to proceed") {
  Cluster cluster(3);
  REQUIRE(cluster.create("t", 1, 1).status);
  const NodeId holder = cluster.at().main;
  CHECK(why_not_emptied(cluster.image(), holder).empty());
  REQUIRE(cluster.lose(holder).status);
  const std::string why = why_not_emptied(cluster.image(), holder);
  CHECK(why.contains("default/default/default/t partition 0"));
  CHECK(why.contains("cluster replace " + std::to_string(holder) + " --accept-data-loss"));
}

TEST_CASE("safe-to-stop reports whether waiting can help") {
  Cluster cluster(3);
  const std::vector<NodeId> voters{1, 2, 3};
  REQUIRE(cluster.create("replicated", 1, 3).status);
  REQUIRE(cluster.create("single", 1, 1).status);
  const NodeId holder = cluster.at(2).main;
  const NodeId other = holder % 3 + 1;
  const auto advice = [&](NodeId node) { return safe_to_stop(cluster.image(), node, voters); };
  REQUIRE(cluster.lose(other % 3 + 1).status);
  CHECK_FALSE(advice(other).safe);
  CHECK_FALSE(advice(other).permanent);
  CHECK(advice(holder).permanent);
  CHECK(advice(holder).why.contains("last in-sync replica"));
  CHECK(advice(holder).why.contains("not a majority"));
  REQUIRE(cluster.apply(DrainNodeCommand{holder, true}).status);
  REQUIRE(cluster.add_node(4).status);
  CHECK_FALSE(advice(holder).safe);
  CHECK_FALSE(advice(holder).permanent);
  CHECK(safe_to_stop(Cluster(2).image(), 1, {1}).permanent);
  CHECK_FALSE(safe_to_stop(Cluster(3).image(), 1, {1}).permanent);
}

}  // namespace
}  // namespace andyx::server::test
