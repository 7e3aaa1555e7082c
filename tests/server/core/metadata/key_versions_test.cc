#include "server/core/metadata/key_versions.h"

#include <doctest/doctest.h>

#include "tests/server/core/metadata/metadata_commands.h"

namespace andyx::server::test {
namespace {

constexpr TimeUs k2026Us = 1'767'225'600'000'000;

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
  LostPeriod lost(const char* name) const { return lost_period_of(history.image(), topic(name)); }
  TimeUs lost_until_us(const char* name) const { return lost(name).until_us; }
  void start_without_controller(NodeId node, TimeUs time_us) {
    RegisterNodeCommand start = start_of(node, 2);
    start.cold_start_us = time_us;
    REQUIRE(history.apply(start).status);
  }
  void force_outdated_replica() {
    REQUIRE(history.apply(NodeLostCommand{2, 1}).status);
    REQUIRE(history.apply(NodeLostCommand{1, 1}).status);
    REQUIRE(history.apply(NodeFoundCommand{2, 1}).status);
    REQUIRE(history.apply(ElectMainCommand{topic("locks").id, 0, 2, 0, true}).status);
  }
};

TEST_CASE("a failover or a restart skips no versions at feature level 5") {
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

TEST_CASE("a restart skips versions only where no running replica proves the log") {
  IndexedTopics cluster(FeatureLevel::kVersion080);
  REQUIRE(cluster.history.apply(IndexedTopics::start_of(1, 2)).status);
  CHECK(cluster.lost_until_us("locks") == 0);
  CHECK(cluster.lost_until_us("single") > 0);
  REQUIRE(cluster.history.apply(NodeLostCommand{1, 2}).status);
  REQUIRE(cluster.history.apply(IndexedTopics::start_of(2, 2)).status);
  CHECK(cluster.lost_until_us("locks") > 0);
}

TEST_CASE("a start without a controller affects only the node's topics at feature level 5") {
  IndexedTopics cluster;
  cluster.start_without_controller(2, 1'000'000);
  CHECK(cluster.lost_until_us("locks") == 1'000'000);
  CHECK(cluster.lost_until_us("single") == 0);
}

TEST_CASE("a start without a controller affects all present and later indexes") {
  IndexedTopics cluster(FeatureLevel::kVersion080);
  const TimeUs right_us = k2026Us + 5'000'000;
  cluster.start_without_controller(2, right_us);
  cluster.start_without_controller(1, 1);  // Its clock is behind, as is the controller's.
  REQUIRE(cluster.history.create_topic("later").status);
  for (const char* name : {"locks", "single", "later"}) {
    CAPTURE(name);
    CHECK(cluster.lost(name).next_offset(0, 0, right_us) == 5'000'000);
    CHECK(cluster.lost(name).next_offset(7, right_us + 1, right_us + 2) == 5'000'000);
  }
}

TEST_CASE("only an index with the name of a deleted topic starts high, from feature level 6") {
  for (const FeatureLevel level : {FeatureLevel::kVersion070, FeatureLevel::kVersion080}) {
    for (const bool is_indexed_later : {false, true}) {
      IndexedTopics cluster(level);
      History& history = cluster.history;
      REQUIRE(history.apply(DeleteTopicCommand{cluster.topic("locks").id}).status);
      if (is_indexed_later)
        REQUIRE(history.apply(SetSettingsCommand{"default", {{"key-index", "false"}}}).status);
      for (const char* name : {"locks", "other"}) REQUIRE(history.create_topic(name).status);
      REQUIRE(history.apply(SetSettingsCommand{"default", {{"key-index", "true"}}}).status);
      const bool skips = level == FeatureLevel::kVersion080;
      CHECK(cluster.lost_until_us("locks") == (skips ? cluster.topic("locks").created_us : 0));
      CHECK((cluster.lost("locks").since_us == k2026Us) == skips);
      CHECK(cluster.lost_until_us("other") == 0);
      CHECK(cluster.lost_until_us("single") == 0);
    }
  }
}

TEST_CASE("the loss of a replica that a restarted main may await skips versions") {
  for (const bool is_given_up : {false, true}) {
    IndexedTopics cluster(FeatureLevel::kVersion080);
    REQUIRE(cluster.history.apply(IndexedTopics::start_of(1, 2)).status);
    REQUIRE(cluster.history.apply(NodeLostCommand{2, 1}).status);
    REQUIRE(cluster.lost_until_us("locks") == 0);
    RegisterNodeCommand new_disk = IndexedTopics::start_of(2, 2);
    new_disk.disk_id = {2, 2};
    new_disk.empty = true;
    if (is_given_up)
      REQUIRE(cluster.history.apply(AllowReplacementCommand{2, true}).status);
    else
      REQUIRE(cluster.history.apply(new_disk).status);
    CHECK(cluster.lost_until_us("locks") > 0);
  }
}

TEST_CASE("giving up the last member elects the only other replica, from feature level 6") {
  for (const FeatureLevel level : {FeatureLevel::kVersion070, FeatureLevel::kVersion080}) {
    IndexedTopics cluster(level);
    RegisterNodeCommand incomplete = IndexedTopics::start_of(2, 2);
    incomplete.intact = false;
    REQUIRE(cluster.history.apply(incomplete).status);
    REQUIRE(cluster.history.apply(NodeLostCommand{1, 1}).status);
    REQUIRE(cluster.topic("locks").partitions()[0].main == 0);
    REQUIRE(cluster.history.apply(AllowReplacementCommand{1, true}).status);
    const bool elects = level == FeatureLevel::kVersion080;
    CHECK(cluster.topic("locks").partitions()[0].main == (elects ? 2U : 0U));
    CHECK((cluster.lost_until_us("locks") > 0) == elects);
  }
}

TEST_CASE("a later recovery from any state passes the offsets of an earlier one") {
  CHECK(LostPeriod{1'000, 8'000}.next_offset(10, 2'000, 10'000) == 7'000);
  CHECK(LostPeriod{1'000, 9'000}.next_offset(20, 7'500, 10'000) == 8'000);
  CHECK(LostPeriod{1'000, 9'000}.next_offset(50'000, 7'500, 10'000) == 51'500);
}

TEST_CASE("a new main completes an interrupted skip, but repeats no complete one") {
  constexpr LostPeriod kLost{1'000, 9'000};
  CHECK(kLost.next_offset(20, 9'500, 10'000) == 8'000);
  CHECK(kLost.next_offset(8'005, 9'500, 10'000) == 8'005);
  CHECK(kLost.next_offset(8'005, 0, 10'000) == 8'005);  // Retention has emptied the log.
}

TEST_CASE("a clock that was ahead does not take the offsets ahead of the time") {
  constexpr LostPeriod kLost{0, 60'000'000};
  Offset end = 0;
  for (TimeUs now_us = 1'000; now_us < 5'000; now_us += 1'000) {
    end = kLost.next_offset(end, now_us - 1'000, now_us);
    CHECK(end == static_cast<Offset>(now_us));
  }
}

}  // namespace
}  // namespace andyx::server::test
