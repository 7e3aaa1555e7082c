// The setting min-in-sync, and the record of discarded messages.
#include <doctest/doctest.h>

#include "server/metadata/snapshot.h"
#include "tests/server/core/metadata/cluster_history.h"

namespace andyx::server::test::durability_test {
namespace {

struct ThreeCurrentNodes : Cluster {
  ThreeCurrentNodes() : Cluster(3) {
    REQUIRE(
        apply(RaiseFeatureLevelCommand{kSupportedFeatureLevel, {{1, 1}, {2, 1}, {3, 1}}}).status);
    REQUIRE(create("t", 2, 3).status);
  }
  void set_min_in_sync(const std::string& path, const std::string& value) {
    REQUIRE(apply(SetSettingsCommand{path, {{"min-in-sync", value}}}).status);
  }
  std::uint64_t report(DiscardedRange range) {
    REQUIRE(apply(ReportDiscardedCommand{1, 1, range}).status);
    return at(1, 1).discarded.count();
  }
};

TEST_CASE_FIXTURE(ThreeCurrentNodes,
                  "min-in-sync is inherited and capped at the replication factor") {
  CHECK(at().min_in_sync == 2);
  const std::uint32_t version = at().version;
  set_min_in_sync("default", "3");
  CHECK(at().min_in_sync == 3);
  CHECK(at().version > version);
  REQUIRE(create("two", 1, 2).status);
  CHECK(at(2).min_in_sync == 2);
  REQUIRE(create("async", 1, 3, true).status);
  CHECK(at(3).min_in_sync == 1);
  set_min_in_sync("default/default/default/t", "1");
  CHECK(at().min_in_sync == 1);
  set_min_in_sync("default", "");
  CHECK(at(2).min_in_sync == 1);
}

TEST_CASE_FIXTURE(ThreeCurrentNodes,
                  "a higher min-in-sync applies even if too few replicas are in sync") {
  REQUIRE(lose(at().replicas.back()).status);
  set_min_in_sync("default", "3");
  CHECK(at().in_sync.size() == 2);
  CHECK(at().min_in_sync == 3);
}

TEST_CASE_FIXTURE(ThreeCurrentNodes,
                  "no partition is created with fewer replicas than min-in-sync") {
  REQUIRE(lose(3).status);
  TopicProposal strict{.name = topic_name("strict"), .partitions = 1};
  strict.config.settings = {{"min-in-sync", "3"}};
  CHECK(code_of(wish(strict)) == ErrorCode::kNotInSync);
  REQUIRE(lose(2).status);
  CHECK(code_of(create("new", 1, 0)) == ErrorCode::kNotInSync);
  CHECK(code_of(create("t", 1, 0)) == ErrorCode::kTopicExists);
  CHECK(code_of(wish(TopicAlteration{topic_name("t"), 3})) == ErrorCode::kNotInSync);
  CHECK(create("two", 1, 2).status);
  CHECK(create("async", 1, 3, true).status);
  set_min_in_sync("default", "1");
  CHECK(create("new", 1, 0).status);
}

TEST_CASE("the controller keeps a second member eligible only from feature level 6 on") {
  for (const FeatureLevel level : {FeatureLevel::kVersion070, FeatureLevel::kVersion080}) {
    Cluster cluster(3);
    REQUIRE(cluster.apply(RaiseFeatureLevelCommand{level, {{1, 1}, {2, 1}, {3, 1}}}).status);
    REQUIRE(cluster.create("two", 1, 2).status);
    REQUIRE(cluster.create("three", 1, 3).status);
    const NodeId lost = cluster.at().replicas.back();
    REQUIRE(cluster.wish(NodeLostCommand{lost, 1, true, {cluster.at().main}}).status);
    for (const TopicId topic : {1U, 2U})
      CHECK(holds(cluster.at(topic).eligible, lost) == (level == FeatureLevel::kVersion080));
  }
}

TEST_CASE_FIXTURE(ThreeCurrentNodes, "raising the replication factor does not stop writes") {
  set_min_in_sync("default", "3");
  REQUIRE(create("one", 1, 1).status);
  REQUIRE(wish(TopicAlteration{topic_name("one"), 0, 3}).status);
  CHECK(at(2).min_in_sync == 1);
}

TEST_CASE_FIXTURE(ThreeCurrentNodes,
                  "reports of the same loss are merged, and survive a snapshot") {
  CHECK(report({1, 50, 80}) == 30);
  CHECK(report({1, 50, 60}) == 30);
  CHECK(report({1, 50, 100}) == 50);
  CHECK(report({2, 50, 55}) == 55);
  CHECK(at(1, 0).discarded.count() == 0);
  CHECK(code_of(apply(ReportDiscardedCommand{1, 1, {3, 9, 9}})) == ErrorCode::kBadArgument);
  const auto restored = decode_snapshot(encode_snapshot(image()));
  REQUIRE(restored);
  CHECK(*(*restored)->find_partition(1, 1) == at(1, 1));
}

TEST_CASE_FIXTURE(ThreeCurrentNodes, "the record of losses is bounded and keeps the total") {
  for (MainEpoch epoch = 1; epoch <= 100; ++epoch) CHECK(report({epoch, 10, 12}) == 2 * epoch);
  CHECK(at(1, 1).discarded.ranges().size() == DiscardedRanges::kMaxRanges);
  CHECK(report({101, 0, ~Offset{0}}) == 200 + DiscardedRanges::kMaxMessagesPerRange);
}

}  // namespace
}  // namespace andyx::server::test::durability_test
