#include "server/core/group/modern_group.h"

#include <memory>

#include "server/core/group/assignors.h"
#include "tests/server/core/group/test_catalog.h"
#include "tests/server/core/group/test_group.h"
#include "tests/sim/kit/rng.h"

namespace andyx::server::group_test {
namespace {

PartitionSet of_topic(TopicId topic, std::initializer_list<std::uint32_t> indexes) {
  PartitionSet partitions;
  for (const std::uint32_t index : indexes) partitions.push_back(partition_key({topic, index}));
  return partitions;
}

// A group on the topic t1, which has four partitions.
struct TestModernGroup : TestGroup {
  explicit TestModernGroup(const GroupOptions& options = {}) : TestGroup(options) {
    catalog->set(1, 4);
    table.set_catalog(catalog);
  }

  static MemberHeartbeat joining(const std::string& id, const std::string& instance = "") {
    return {.member = {id, instance},
            .rebalance_timeout_ms = kRebalanceMs,
            .topics = std::vector<std::string>{"t1"},
            .owned = PartitionSet{}};
  }
  HeartbeatResult send(const MemberHeartbeat& heartbeat) {
    HeartbeatResult result = table.heartbeat(key, heartbeat, now);
    if (result.epoch > 0) epochs[heartbeat.member.member_id] = result.epoch;
    return result;
  }
  HeartbeatResult beat(const std::string& id, std::optional<PartitionSet> owned = {}) {
    return send({.member = {id}, .epoch = epochs.at(id), .owned = std::move(owned)});
  }
  void join_classic(const std::string& id, const PartitionSet& owned,
                    const std::string& instance = "") {
    GroupJoinRequest classic = request(id, instance);
    if (joined.contains(id)) classic.member.member_id = id;
    classic.protocols = {{"range", classic_subscription({"t1"}, owned)}};
    join(std::move(classic));
  }
  GroupState modern_state() { return table.describe_modern(key, GroupType::kConsumer)->state; }

  std::shared_ptr<TestCatalog> catalog = std::make_shared<TestCatalog>();
  std::map<std::string, std::int32_t> epochs;
};

TEST_CASE("a partition moves only after its owner has reported that it is revoked") {
  TestModernGroup group;
  CHECK(group.send(group.joining("a")).assignment == of_topic(1, {0, 1, 2, 3}));
  const std::int32_t first = group.epochs["a"];
  const HeartbeatResult joined = group.send(group.joining("b"));
  CHECK(joined.assignment == PartitionSet{});
  CHECK(joined.interval_ms < GroupSettings{}.consumer_heartbeat_interval_ms);
  CHECK(group.beat("a", of_topic(1, {0, 1, 2, 3})).assignment == of_topic(1, {0, 1}));
  CHECK(group.epochs["a"] == first);
  CHECK(group.commit("a", first, {.of = {1, 3}}) == GroupError::kNone);
  group.beat("a", of_topic(1, {0, 1, 2}));
  CHECK_FALSE(group.beat("b").assignment);
  CHECK(group.modern_state() == GroupState::kReconciling);

  CHECK(group.beat("a", of_topic(1, {0, 1})).epoch == joined.epoch);
  CHECK(group.beat("b").assignment == of_topic(1, {2, 3}));
  CHECK(group.modern_state() == GroupState::kStable);
  CHECK(group.commit("a", first, {.of = {1, 0}}) == GroupError::kNone);
  CHECK(group.commit("a", first, {.of = {1, 3}}) == GroupError::kStaleEpoch);
  CHECK(group.commit("a", joined.epoch + 1) == GroupError::kStaleEpoch);
  CHECK(group.commit("", -1) == GroupError::kUnknownMember);
  CHECK(group.send({.member = {"a"}, .epoch = 99}).error == GroupError::kFencedEpoch);
  CHECK(group.table.delete_group(group.key) == GroupError::kNotEmpty);
}

TEST_CASE("a snapshot keeps since when a topic is assigned and an offset has not advanced") {
  TestModernGroup group;
  const auto view_of = [](const GroupTable& table) {
    return table.list({}, {}, [](TopicId) { return std::optional<std::string>("t1"); })
        .groups.at(0);
  };
  const std::vector<FirstAssignment> first{{1, 4, group.now.wall_us}};
  const std::int32_t epoch = group.send(group.joining("a")).epoch;
  CHECK(view_of(group.table).first_assignments.empty());  // It may never commit.
  const TimeUs committed_s = group.now.wall_us / 1'000'000;
  for (int i = 0; i < 3; ++i) {
    REQUIRE(group.commit("a", epoch, {.of = {1, 0}, .offset = 7}) == GroupError::kNone);
    group.now.wall_us += 60'000'000;
  }
  group.send(group.joining("b"));

  GroupTable restored({});
  for (GroupChange& change : group.table.snapshot()) restored.restore(std::move(change));
  CHECK(view_of(restored).first_assignments == first);
  CHECK(view_of(restored).offsets.at(0).repeated_since_s == committed_s + 1);

  group.catalog->set(1, 5);
  group.beat("b");
  CHECK(view_of(group.table).first_assignments ==
        std::vector<FirstAssignment>{{1, 5, group.now.wall_us}});
}

TEST_CASE("the previous epoch is accepted unless the member claims a partition that it gave up") {
  TestModernGroup group;
  const std::int32_t previous = group.send(group.joining("a")).epoch;
  group.send(group.joining("b"));
  group.beat("a", of_topic(1, {0, 1, 2, 3}));
  const std::int32_t current = group.beat("a", of_topic(1, {0, 1})).epoch;
  REQUIRE(current > previous);

  MemberHeartbeat request{.member = {"a"}, .epoch = previous, .owned = of_topic(1, {0, 1, 2})};
  CHECK(group.send(request).error == GroupError::kFencedEpoch);
  request.owned = of_topic(1, {0, 1});
  CHECK(group.send(request).epoch == current);
  request.owned.reset();
  CHECK(group.send(request).assignment == of_topic(1, {0, 1}));
}

TEST_CASE("a partition that its member may be about to consume is not given away immediately") {
  TestModernGroup group;
  MemberHeartbeat slow = group.joining("a");
  slow.rebalance_timeout_ms = 300'000;
  group.send(slow);
  group.send(group.joining("b"));
  CHECK(group.beat("a", PartitionSet{}).assignment == of_topic(1, {0, 1, 2, 3}));
  CHECK_FALSE(group.beat("b").assignment);
  group.pass(10'000);
  CHECK(group.beat("a", PartitionSet{}).assignment == of_topic(1, {0, 1}));
  CHECK(group.beat("b").assignment == of_topic(1, {2, 3}));
}

TEST_CASE("a static member gets its partitions back, and only one process can be it") {
  TestModernGroup group;
  group.send(group.joining("a", "host"));
  CHECK(group.send(group.joining("twin", "host")).error == GroupError::kUnreleasedInstance);
  CHECK(group.send({.member = {"a", "host"}, .epoch = kStaticLeaveEpoch}).epoch == -2);
  CHECK(group.commit("a", group.epochs["a"]) == GroupError::kStaleEpoch);
  CHECK(group.send(group.joining("next", "host")).assignment == of_topic(1, {0, 1, 2, 3}));
  CHECK(group.epochs["next"] == group.epochs["a"]);
  CHECK(group.send({.member = {"a", "host"}, .epoch = 2}).error == GroupError::kFencedInstance);
  CHECK(group.leave({"", "host"}) == GroupError::kNone);
  CHECK(group.modern_state() == GroupState::kEmpty);
}

TEST_CASE("a pattern is matched again only if the topics or permissions have changed") {
  TestModernGroup group;
  MemberHeartbeat request = group.joining("a");
  request.topics.reset();
  request.pattern = "t.*";
  CHECK(group.send(request).pattern_to_match == "t.*");
  CHECK(group.table.bytes() == 0);
  request.matches = {"t.*", {1}};
  CHECK(group.send(request).assignment == of_topic(1, {0, 1, 2, 3}));
  CHECK(group.beat("a").pattern_to_match.empty());
  CHECK(group.send({.member = {"a"}, .epoch = group.epochs["a"], .access_version = 1})
            .pattern_to_match == "t.*");
  request.matches.reset();
  request.member = {"b"};
  CHECK(group.send(request).pattern_to_match.empty());
  request.member = {"c"};
  request.principal = "another user";
  CHECK(group.send(request).pattern_to_match == "t.*");
}

TEST_CASE("a member past a limit is rejected, and the others keep their partitions") {
  TestModernGroup group({.max_member_bytes = 8'000});
  group.catalog->set(2, limits::kMaxGroupPartitions);
  group.catalog->set(3, 1'000);
  group.send(group.joining("a"));
  for (const char* topic : {"t2", "t3"}) {
    MemberHeartbeat request = group.joining("b");
    request.topics = {topic};
    CHECK(group.send(request).error == GroupError::kGroupTooLarge);
  }
  CHECK(group.send(group.joining(std::string(1'025, 'x'))).error == GroupError::kInvalidRequest);
  CHECK(group.modern_state() == GroupState::kStable);

  TestModernGroup full;
  for (std::size_t i = 0; i < limits::kMaxGroupMembers; ++i)
    REQUIRE(full.send(full.joining(std::to_string(i))).error == GroupError::kNone);
  CHECK(full.send(full.joining("one more")).error == GroupError::kGroupTooLarge);
  const GroupChange stored = full.table.snapshot().front();
  CHECK(encode_group_record({.changes = {stored}}).size() <= stored_bytes(stored));
}

TEST_CASE("a running classic group moves to the new protocol and back, and keeps its offsets") {
  TestModernGroup group;
  group.join_classic("old", {});
  CHECK(group.send(group.joining("new")).error == GroupError::kUpgradeMustWait);
  group.sync("old", {{"old", classic_assignment(of_topic(1, {0, 1, 2, 3}))}});
  std::int32_t generation = group.generation();
  REQUIRE(group.commit("old", generation) == GroupError::kNone);

  CHECK(group.send(group.joining("new")).assignment == PartitionSet{});
  const auto heartbeat = [&] {
    return group.table.heartbeat(group.key, {"old"}, generation, group.now);
  };
  CHECK(heartbeat() == GroupError::kRebalanceInProgress);
  group.join_classic("old", of_topic(1, {0, 1, 2, 3}));
  CHECK(group.beat("new").assignment == std::nullopt);
  group.join_classic("old", of_topic(1, {0, 1}));
  generation = group.joined["old"].generation;
  CHECK(heartbeat() == GroupError::kNone);
  CHECK(group.beat("new").assignment == of_topic(1, {2, 3}));

  group.send({.member = {"new"}, .epoch = kLeaveEpoch});
  CHECK(heartbeat() == GroupError::kRebalanceInProgress);
  group.join_classic("old", of_topic(1, {0, 1}));
  CHECK(group.state() == GroupState::kPreparingRebalance);
  group.join_classic("old", of_topic(1, {0, 1}));
  CHECK(group.joined["old"].leader == "old");
  CHECK(group.table.fetch(group.key, std::nullopt).at(0).offset == 7);
}

TEST_CASE("a classic member that is revoking during an upgrade cannot commit what it loses next") {
  TestModernGroup group;
  group.join_classic("old", of_topic(1, {0, 1, 2, 3}));
  group.sync("old", {{"old", classic_assignment(of_topic(1, {0, 1, 2}))}});
  REQUIRE(group.send(group.joining("new")).assignment == PartitionSet{});

  group.join_classic("old", of_topic(1, {0, 1, 2}));
  const std::int32_t while_revoking = group.joined["old"].generation;
  CHECK(group.beat("new").assignment == of_topic(1, {3}));
  CHECK(group.commit("old", while_revoking, {.of = {1, 2}}) == GroupError::kNone);

  group.join_classic("old", of_topic(1, {0, 1}));
  CHECK(group.beat("new").assignment == of_topic(1, {2, 3}));
  CHECK(group.commit("old", while_revoking, {.of = {1, 2}}) == GroupError::kIllegalGeneration);
  CHECK(group.commit("old", while_revoking, {.of = {1, 0}}) == GroupError::kNone);
}

TEST_CASE("a static classic member is replaced in place, unless its assignor has its own data") {
  for (const bool has_data : {false, true}) {
    TestModernGroup group;
    group.join_classic("old", {}, "host");
    std::string assignment = classic_assignment(of_topic(1, {0, 1, 2, 3}));
    if (has_data) assignment.replace(assignment.size() - 1, 1, "\1x");
    group.sync("old", {{"old", assignment}});
    const HeartbeatResult result = group.send(group.joining("new", "host"));
    CHECK(result.error == (has_data ? GroupError::kUnknownGroup : GroupError::kNone));
    CHECK(result.assignment.value_or(PartitionSet{}).size() == (has_data ? 0 : 4));
    CHECK(group.state() == (has_data ? GroupState::kStable : GroupState::kDead));
  }
}

TEST_CASE("every member of a share group gets every partition, and no other type can use its id") {
  TestModernGroup group;
  MemberHeartbeat request{.type = GroupType::kShare, .topics = std::vector<std::string>{"t1"}};
  for (const char* id : {"a", "b"}) {
    request.member = {id};
    CHECK(group.send(request).assignment == of_topic(1, {0, 1, 2, 3}));
  }
  request = {.type = GroupType::kShare, .member = {"b"}, .epoch = group.epochs["b"]};
  CHECK_FALSE(group.send(request).assignment);
  group.catalog->set(1, 5);
  CHECK(group.send(request).assignment == of_topic(1, {0, 1, 2, 3, 4}));
  CHECK(group.send(group.joining("c")).error == GroupError::kUnknownGroup);
  CHECK(group.commit("", -1) == GroupError::kUnknownGroup);
  group.join_classic("d", {});
  CHECK(group.joined["d"].error == GroupError::kInconsistentProtocol);
  CHECK(group.table.check_empty_share_group(group.key, false, group.now) == GroupError::kNotEmpty);

  group.pass(45'000);
  group.pass(600'000);
  for (const bool has_subscriptions : {true, false}) {
    group.catalog->has_subscriptions = has_subscriptions;
    group.table.topics_deleted();
    group.table.expire(group.now, [](TopicId) { return "a/b/c/t1"; });
    CHECK(group.table.check_empty_share_group(group.key, false, group.now) ==
          (has_subscriptions ? GroupError::kNone : GroupError::kUnknownGroup));
  }
}

TEST_CASE("the range assignor gives a member the same partitions of topics of the same size") {
  const SubscribedTopics topics{{1, 3}, {2, 3}};
  const PartitionSet none;
  const auto assigned = assign_range({{&topics}, {{0, &none}, {0, &none}}});
  CHECK(assigned[0] == PartitionSet{1ULL << 32, (1ULL << 32) + 1, 2ULL << 32, (2ULL << 32) + 1});
  CHECK(assigned[1] == PartitionSet{(1ULL << 32) + 2, (2ULL << 32) + 2});
}

TEST_CASE(
    "the assignors give each partition to one subscriber, and uniform leaves no better move") {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    CAPTURE(seed);
    andyx::sim::Rng rng(seed, 0);
    std::vector<SubscribedTopics> subscriptions(rng.between(1, 4));
    for (TopicId id = 1; id <= 5; ++id) {
      const SubscribedTopic topic{id, static_cast<std::uint32_t>(rng.between(1, 20))};
      for (SubscribedTopics& topics : subscriptions) {
        if (rng.one_in(2)) topics.push_back(topic);
      }
    }
    const PartitionSet previous = all_partitions({{1, 30}, {2, 5}});
    AssignorInput input;
    PartitionSet wanted;
    std::vector<PartitionSet> allowed;
    for (const SubscribedTopics& topics : subscriptions) input.subscriptions.push_back(&topics);
    for (std::uint64_t left = rng.between(1, 9); left > 0; --left) {
      input.members.push_back({rng.below(subscriptions.size()), &previous});
      allowed.push_back(all_partitions(subscriptions[input.members.back().subscription]));
      wanted.insert(wanted.end(), allowed.back().begin(), allowed.back().end());
    }
    make_set(wanted);
    for (const auto assignor : {assign_uniform, assign_range}) {
      const std::vector<PartitionSet> assigned = assignor(input);
      PartitionSet all;
      for (std::size_t i = 0; i < assigned.size(); ++i) {
        REQUIRE(without(assigned[i], allowed[i]).empty());
        all.insert(all.end(), assigned[i].begin(), assigned[i].end());
        for (std::size_t j = 0; j < assigned.size() && assignor == assign_uniform; ++j) {
          if (assigned[i].size() > assigned[j].size() + 1)
            REQUIRE(without(assigned[i], allowed[j]) == assigned[i]);
        }
      }
      std::ranges::sort(all);
      REQUIRE(all == wanted);
    }
  }
}

TEST_CASE("group settings are validated, and their listed defaults are the real ones") {
  GroupConfigs configs;
  const auto set = [&](std::string_view key, std::string_view value) {
    configs.put(std::make_shared<const GroupConfig>(
        GroupConfig{{"a/b/c", "g", std::string(key)}, std::string(value)}));
    return group_settings(configs, {"a/b/c", "g"});
  };
  for (const GroupSettingKey& key : group_setting_keys())
    CHECK(set(key.name, key.default_value) == GroupSettings{});
  CHECK(check_group_settings(group_config_values(configs, {"a/b/c", "g"})));
  CHECK(set("share.auto.offset.reset", "by_duration:P1DT2H3M4.5S").share_start.ago_ms ==
        93'784'500);
  CHECK(group_settings(configs, {"a/b/c", "f"}) == GroupSettings{});
  for (const char* duration : {"", "P", "PT", "P1H", "PT-1S", "PTnanS", "PTinfS", "PT1S1M", "1S"}) {
    CAPTURE(duration);
    CHECK_FALSE(check_group_settings(
        {{"share.auto.offset.reset", std::string("by_duration:") + duration}}));
  }
  CHECK_FALSE(check_group_settings({{"consumer.session.timeout.ms", "1000"}}));
  CHECK_FALSE(check_group_settings({{"share.delivery.count.limit", "1"}}));
}

}  // namespace
}  // namespace andyx::server::group_test
