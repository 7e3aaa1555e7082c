#include "server/core/metadata/key_versions.h"

#include <doctest/doctest.h>

#include "tests/server/core/metadata/metadata_commands.h"

namespace andyx::server::test {
namespace {

// The indexed topic `locks` on the nodes 1 and 2, and the indexed topic `single` on node 1.
struct IndexedTopics {
  History history = History::with_node();

  explicit IndexedTopics(FeatureLevel level = FeatureLevel::kVersion070) {
    REQUIRE(history.apply(start_of(2, 1)).status);
    REQUIRE(history.apply(RaiseFeatureLevelCommand{level, {{1, 1}, {2, 1}}}).status);
    REQUIRE(history.apply(CreateTopicCommand{topic_name("locks"), 1, 2, {1, 2}}).status);
    REQUIRE(history.apply(CreateTopicCommand{topic_name("single"), 1, 1, {1}}).status);
    REQUIRE(history.apply(SetSettingsCommand{"default", {{"key-index", "true"}}}).status);
  }
  static RegisterNodeCommand start_of(NodeId node, std::uint64_t incarnation) {
    return {.node_id = node,
            .disk_id = {1, node},
            .incarnation = incarnation,
            .host = "localhost",
            .port = 6540,
            .feature_level = kSupportedFeatureLevel};
  }
  const Topic& topic(const char* name) const {
    return *history.image().find_topic(topic_name(name));
  }
  TimeUs lost_until_us(const char* name) const { return lost_period_of(topic(name)).until_us; }
  void force_outdated_replica() {
    REQUIRE(history.apply(NodeLostCommand{2, 1}).status);
    REQUIRE(history.apply(NodeLostCommand{1, 1}).status);
    REQUIRE(history.apply(NodeFoundCommand{2, 1}).status);
    REQUIRE(history.apply(ElectMainCommand{topic("locks").id, 0, 2, 0, true}).status);
  }
};

TEST_CASE("a failover or a restart skips no versions") {
  IndexedTopics cluster;
  REQUIRE(cluster.history.apply(ElectMainCommand{cluster.topic("locks").id, 0, 2, 0, true}).status);
  REQUIRE(cluster.history.apply(NodeLostCommand{2, 1}).status);
  REQUIRE(cluster.history.apply(IndexedTopics::start_of(1, 2)).status);
  CHECK(cluster.lost_until_us("locks") == 0);
  CHECK(cluster.lost_until_us("single") == 0);
}

TEST_CASE("the election of an outdated replica skips versions, but only from feature level 5") {
  IndexedTopics current;
  current.force_outdated_replica();
  CHECK(current.lost_until_us("locks") > current.topic("locks").created_us);
  CHECK(current.lost_until_us("single") == 0);
  IndexedTopics held(FeatureLevel{4});
  held.force_outdated_replica();
  CHECK(held.lost_until_us("locks") == 0);
}

TEST_CASE("a disk that lacks messages skips versions only where it has the only replica") {
  IndexedTopics cluster;
  RegisterNodeCommand start = IndexedTopics::start_of(1, 2);
  start.intact = false;
  REQUIRE(cluster.history.apply(start).status);
  CHECK(cluster.lost_until_us("locks") == 0);
  CHECK(cluster.lost_until_us("single") > 0);
}

TEST_CASE("a directory that was copied back skips versions up to the time of the copy") {
  IndexedTopics cluster;
  RegisterNodeCommand start = IndexedTopics::start_of(2, 2);
  start.copied_back_us = 1'000'000;
  REQUIRE(cluster.history.apply(start).status);
  CHECK(cluster.lost_until_us("locks") == 1'000'000);
  CHECK(cluster.lost_until_us("single") == 0);
}

TEST_CASE("a later recovery from any state passes the offsets of an earlier one") {
  CHECK(LostPeriod{1'000, 8'000}.next_offset(10, 2'000) == 7'000);
  CHECK(LostPeriod{1'000, 9'000}.next_offset(20, 7'500) == 8'000);
  CHECK(LostPeriod{1'000, 9'000}.next_offset(50'000, 7'500) == 51'500);
  CHECK(LostPeriod{1'000, 9'000}.next_offset(20, 9'500) == 20);
}

}  // namespace
}  // namespace andyx::server::test
