// Planned moves of a main wait for a key index, and failovers only prefer one that is ready.
#include <doctest/doctest.h>

#include "server/core/cluster/cluster_status.h"
#include "server/core/cluster/safe_to_stop.h"
#include "tests/server/core/cluster/running_core.h"

namespace andyx::server::test {
namespace {

// Four nodes, and the indexed topic "t" with one partition whose replicas are in this order.
struct IndexedCluster : RunningCore {
  explicit IndexedCluster(const std::vector<NodeId>& replicas) : RunningCore(4) {
    const RaiseFeatureLevelCommand raise{kOldestServedLevel, {{1, 1}, {2, 1}, {3, 1}, {4, 1}}};
    REQUIRE(cluster.apply(raise).status);
    const auto factor = static_cast<std::uint32_t>(replicas.size());
    REQUIRE(cluster.apply(CreateTopicCommand{topic_name("t"), 1, factor, replicas}).status);
    REQUIRE(cluster.apply(SetSettingsCommand{"default", {{"key-index", "true"}}}).status);
    publish();
  }

  void set_unready(const std::vector<NodeId>& nodes) {
    for (NodeId node = 1; node <= 4; ++node) health[node].unready_indexes.clear();
    for (const NodeId node : nodes) health[node].unready_indexes = {cluster.at().partition_id};
    run(600);
  }
  void request(const Wish& wish) {
    REQUIRE(cluster.wish(wish).status);
    publish();
    run(5'000);
  }
  NodeId main() const { return cluster.at().main; }
};

TEST_CASE("a move of the main waits until the target's key index is ready") {
  IndexedCluster running({2});
  running.set_unready({3});
  running.request(PartitionMove{.topic = topic_name("t"), .to = 3});
  CHECK(holds(running.cluster.at().in_sync, 3));
  CHECK(running.main() == 2);
  running.set_unready({});
  running.run(2'000);
  CHECK(running.cluster.at().replicas == std::vector<NodeId>{3});
}

TEST_CASE("a drain reports the key index that it waits for, and does not wait forever") {
  IndexedCluster running({2});
  running.set_unready({1, 3, 4});
  running.request(DrainNodeCommand{2, true});
  REQUIRE(running.main() == 2);
  ClusterFacts facts;
  facts.reports[2] = {};
  facts.reports[running.cluster.at().replicas.back()].unready_indexes = {
      running.cluster.at().partition_id};
  const Image& image = running.cluster.image();
  CHECK(node_note(image, *image.find_node(2), facts).contains("for the key index of"));
  running.run(kAwaitKeyIndexMs);
  CHECK_FALSE(holds(running.cluster.at().replicas, 2));
}

TEST_CASE("a drain elects another replica whose key index is ready") {
  IndexedCluster running({2, 1, 3});
  running.set_unready({1, 4});
  running.request(DrainNodeCommand{2, true});
  CHECK(running.main() == 3);
}

TEST_CASE("a failover or a shutdown prefers a ready key index, but does not wait for one") {
  for (const bool is_graceful : {false, true}) {
    for (const std::vector<NodeId>& unready : {std::vector<NodeId>{3}, {4}, {3, 4}}) {
      CAPTURE(is_graceful);
      IndexedCluster running({2, 3, 4});
      running.set_unready(unready);
      running.health[2].stopping = is_graceful;
      if (!is_graceful) running.beating.erase(2);
      running.run(is_graceful ? 400 : FailureTimeout::kDefaultMs + 100);
      CHECK(holds(std::vector<NodeId>{3, 4}, running.main()));
      if (unready.size() == 1) CHECK(running.main() != unready.front());
    }
  }
}

TEST_CASE("an operator is warned before the last ready key index stops serving") {
  const IndexedCluster running({2, 3, 4});
  const Image& image = running.cluster.image();
  const PartitionId id = running.cluster.at().partition_id;
  NodeRooms rooms;
  rooms.unready_indexes.report(3, {id}, 0);
  CHECK(safe_to_stop(image, 2, {1}, rooms.unready_indexes).safe);
  CHECK(resolve(image, PartitionElect{topic_name("t"), 0, 4}, rooms));
  CHECK_FALSE(resolve(image, PartitionElect{topic_name("t"), 0, 3}, rooms));
  CHECK_FALSE(resolve(image, PartitionMove{.topic = topic_name("t"), .to = 3}, rooms));
  rooms.unready_indexes.report(4, {kAndOthers}, 0);
  CHECK_FALSE(safe_to_stop(image, 2, {1}, rooms.unready_indexes).safe);
  // If the main's index is not ready either, nothing gets worse.
  rooms.unready_indexes.report(2, {id}, 0);
  CHECK(safe_to_stop(image, 2, {1}, rooms.unready_indexes).safe);
  CHECK(resolve(image, PartitionElect{topic_name("t"), 0, 3}, rooms));
}

TEST_CASE("balancing gives no main to a node whose key indexes are not ready") {
  IndexedCluster running({2, 3});
  const std::vector<NodeId> placement{2, 3, 2, 3, 2, 3, 2, 3};
  REQUIRE(running.cluster.apply(CreateTopicCommand{topic_name("u"), 4, 2, placement}).status);
  running.publish();
  for (const NodeId node : {1U, 3U, 4U}) running.health[node].unready_indexes = {kAndOthers};
  running.run(30'000);
  CHECK(running.cluster.image().loads.of(2).mains == 5);
  running.set_unready({});
  running.run(60'000);
  CHECK(running.cluster.image().loads.of(2).mains < 5);
}

}  // namespace
}  // namespace andyx::server::test
