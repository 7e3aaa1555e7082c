// When the controller raises the feature level, and what the level keeps out.
#include <doctest/doctest.h>

#include "server/metadata/snapshot.h"
#include "tests/server/core/cluster/running_core.h"

namespace andyx::server::test::feature_level_test {
namespace {

// Three nodes that run the previous release.
struct PreviousRelease : RunningCore {
  PreviousRelease() : RunningCore(3) {
    const auto raise = RaiseFeatureLevelCommand::for_all_nodes(cluster.image(), kOldestServedLevel);
    REQUIRE(cluster.apply(raise).status);
    publish();
    for (const NodeId node : beating) health[node].feature_level = kOldestServedLevel;
  }
};

TEST_CASE("the feature level rises only when every registered node supports it") {
  PreviousRelease running;
  running.health[1].feature_level = running.health[2].feature_level = kSupportedFeatureLevel;
  running.run(3'000);
  CHECK(running.cluster.image().feature_level == kOldestServedLevel);

  running.beating.erase(3);
  running.run(10'000);
  REQUIRE_FALSE(running.cluster.image().find_node(3)->alive);
  CHECK(running.cluster.image().feature_level == kOldestServedLevel);

  running.health[3].feature_level = kSupportedFeatureLevel;
  running.beating.insert(3);
  running.run(3'000);
  CHECK(running.cluster.image().feature_level == kSupportedFeatureLevel);
  CHECK(running.count("feature level 6") == 1);
  const auto restored = decode_snapshot(encode_snapshot(running.cluster.image()));
  REQUIRE(restored);
  CHECK((*restored)->feature_level == kSupportedFeatureLevel);
}

TEST_CASE("one node holds an upgrade, which finishes only if all nodes are online and new") {
  PreviousRelease running;
  running.health[2].holds_upgrade = true;
  const auto is_rejected_with = [&](ErrorCode code) {
    const auto plan = running.core.plan_upgrade();
    return !plan && plan.error().code == code;
  };
  running.health[1].feature_level = running.health[2].feature_level = kSupportedFeatureLevel;
  running.run(3'000);
  CHECK(is_rejected_with(ErrorCode::kUnsupportedVersion));

  running.health[3].feature_level = kSupportedFeatureLevel;
  running.run(3'000);
  running.beating.erase(2);
  running.run(10'000);
  CHECK(is_rejected_with(ErrorCode::kUnsupportedVersion));

  // The node may have restarted with the previous version.
  REQUIRE(running.cluster.apply(NodeFoundCommand{2, 1}).status);
  running.publish();
  CHECK(is_rejected_with(ErrorCode::kNoController));

  running.beating.insert(2);
  running.run(3'000);
  CHECK(running.cluster.image().feature_level == kOldestServedLevel);
  const auto plan = running.core.plan_upgrade();
  REQUIRE(plan);
  REQUIRE(running.cluster.apply(*plan).status);
  CHECK(running.cluster.image().feature_level == kSupportedFeatureLevel);
}

TEST_CASE("a node that registers after the decision keeps the feature level from rising") {
  Cluster cluster(2);
  const RaiseFeatureLevelCommand decided{kSupportedFeatureLevel, {{1, 1}, {2, 1}}};
  SUBCASE("another node") { REQUIRE(cluster.add_node(3).status); }
  SUBCASE("a restarted node") { REQUIRE(cluster.add_node(2, 2).status); }
  CHECK(code_of(cluster.apply(decided)) == ErrorCode::kNodeConflict);
  CHECK(cluster.image().feature_level < kSupportedFeatureLevel);
}

TEST_CASE("a node of the previous release cannot register after the level has risen") {
  Cluster cluster(1);
  REQUIRE(cluster.apply(RaiseFeatureLevelCommand{kSupportedFeatureLevel, {{1, 1}}}).status);
  for (const NodeId node : {1U, 2U}) {
    const RegisterNodeCommand start{.node_id = node,
                                    .disk_id = {1, node},
                                    .incarnation = 2,
                                    .host = "host",
                                    .port = 1,
                                    .feature_level = kOldestServedLevel};
    CHECK(code_of(cluster.apply(start)) == ErrorCode::kUnsupportedVersion);
  }
}

}  // namespace
}  // namespace andyx::server::test::feature_level_test
