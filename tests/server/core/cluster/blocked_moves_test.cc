// Moves that make no progress do not keep the controller from repairing other partitions.
#include <doctest/doctest.h>

#include "protocol/base/limits.h"
#include "tests/server/core/cluster/running_core.h"

namespace andyx::server::test {
namespace {

std::size_t count_joining(const RunningCore& running, TopicId topic) {
  std::size_t count = 0;
  for (const PartitionRecord& p : running.cluster.image().find_topic(topic)->partitions())
    count += p.joining != 0 ? 1 : 0;
  return count;
}

TEST_CASE("moves that cannot finish leave their slots to a repair") {
  RunningCore running(3);
  running.catching_up = false;
  REQUIRE(running.cluster.create("stuck", 60, 1).status);
  REQUIRE(running.cluster.create("t", 1, 2).status);
  REQUIRE(running.cluster.wish(TopicAlteration{topic_name("stuck"), 0, 2}).status);
  running.publish();
  running.run(2'000);
  const std::size_t stuck = count_joining(running, 1);
  REQUIRE(stuck >= 2 * limits::kMaxMoves);
  for (const PartitionRecord& p : running.cluster.image().find_topic(1)->partitions())
    running.health[p.main].damaged.push_back(p.partition_id);
  REQUIRE(running.cluster.wish(TopicAlteration{topic_name("t"), 0, 3}).status);
  running.publish();
  running.run(2'000);
  CHECK(count_joining(running, 2) == 1);
  CHECK(count_joining(running, 1) <= 3 * limits::kMaxMoves);
}

TEST_CASE("the partition with the fewest in-sync replicas gets a slot first") {
  RunningCore running(3);
  running.catching_up = false;
  REQUIRE(running.cluster.create("two", 60, 2).status);
  REQUIRE(running.cluster.create("one", 3, 1).status);
  for (const char* topic : {"two", "one"})
    REQUIRE(running.cluster.wish(TopicAlteration{topic_name(topic), 0, 3}).status);
  running.publish();
  running.run(2'000);
  CHECK(count_joining(running, 2) == 3);
}

TEST_CASE("a reassignment lowers an explicit min-in-sync only when its replicas are in sync") {
  // A log entry from level 2 is replayed with the rule of that level.
  for (const FeatureLevel level : {FeatureLevel{2}, kOldestServedLevel}) {
    Cluster cluster(4);
    REQUIRE(
        cluster.apply(RaiseFeatureLevelCommand{level, {{1, 1}, {2, 1}, {3, 1}, {4, 1}}}).status);
    REQUIRE(cluster.create("t", 1, 3).status);
    REQUIRE(cluster.apply(SetSettingsCommand{"default", {{"min-in-sync", "2"}}}).status);
    NodeId target = 1;
    while (holds(cluster.at().replicas, target)) ++target;
    REQUIRE(cluster.apply(AssignReplicasCommand{1, 0, {target}}).status);
    const std::uint32_t meanwhile = level == kOldestServedLevel ? 2 : 1;
    CHECK(cluster.at().min_in_sync == meanwhile);
    REQUIRE(cluster
                .apply(ChangeReplicasCommand{
                    .topic_id = 1, .version = cluster.at().version, .add = target})
                .status);
    REQUIRE(cluster.propose({cluster.at().main}).status);
    CHECK(cluster.at().min_in_sync == meanwhile);
    REQUIRE(cluster.join(target).status);
    CHECK(cluster.at().min_in_sync == 1);
  }
}

}  // namespace
}  // namespace andyx::server::test
