#include "tests/server/core/group/test_group.h"

namespace andyx::server::group_test {
namespace {

TEST_CASE("only the leader learns the members, and each member gets its own assignment") {
  TestGroup group;
  group.join("a");
  group.join("b");
  CHECK_FALSE(group.joined.contains("b"));
  CHECK(group.heartbeat("a") == GroupError::kRebalanceInProgress);
  group.join("a");
  CHECK(group.joined.at("a").generation == 2);
  CHECK(group.joined.at("a").members.size() == 2);
  CHECK(group.joined.at("b").leader == "a");
  CHECK(group.joined.at("b").members.empty());

  group.sync("b");
  CHECK_FALSE(group.synced.contains("b"));
  group.sync("a", {{"b", "for b"}, {"unknown", "ignored"}});
  CHECK(group.synced.at("b").assignment == "for b");
  CHECK(group.synced.at("a").assignment.empty());
  CHECK(group.heartbeat("b") == GroupError::kNone);
}

TEST_CASE("a new member is added only when it returns with the id that it was given") {
  TestGroup group;
  GroupJoinRequest request = group.request("a");
  request.requires_member_id = true;
  group.join(request);
  CHECK(group.joined.at("a").error == GroupError::kMemberIdRequired);
  CHECK(group.state() == GroupState::kEmpty);
  request.member.member_id = group.joined.at("a").member_id;

  SUBCASE("in time") {
    group.join(request);
    CHECK(group.joined.at("a").generation == 1);
  }
  SUBCASE("too late") {
    group.pass(kSessionMs);
    group.join(request);
    CHECK(group.joined.at("a").error == GroupError::kUnknownMember);
  }
}

TEST_CASE("members that start together share the first generation") {
  TestGroup group({.initial_delay_ms = 250});
  group.join("a");
  group.pass(200);
  group.join("b");
  group.pass(200);
  CHECK(group.joined.empty());
  group.pass(50);
  CHECK(group.joined.at("a").members.size() == 2);
  CHECK(group.generation() == 1);
}

TEST_CASE("a rejected join leaves no group behind") {
  TestGroup group;
  GroupJoinRequest request = group.request("a");
  GroupError expected = GroupError::kInconsistentProtocol;
  SUBCASE("no protocols") { request.protocols.clear(); }
  SUBCASE("no protocol type") { request.protocol_type.clear(); }
  SUBCASE("session timeout") {
    request.session_timeout_ms = limits::kMinSessionTimeoutMs - 1;
    expected = GroupError::kInvalidSessionTimeout;
  }
  SUBCASE("unknown member") {
    request.member.member_id = "a";
    expected = GroupError::kUnknownMember;
  }
  SUBCASE("metadata") {
    request.protocols[0].metadata.resize(limits::kMaxFragmentedGroupMemberBytes);
    expected = GroupError::kGroupTooLarge;
  }
  SUBCASE("group id") {
    group.key.id.resize(limits::kMaxGroupIdBytes + 1);
    expected = GroupError::kInvalidGroupId;
  }
  group.join(request);
  CHECK(group.joined.at("a").error == expected);
  CHECK(group.table.bytes() == 0);
  CHECK_FALSE(group.table.has_changes());
}

TEST_CASE("the group uses the common protocol with the most votes") {
  TestGroup group({.initial_delay_ms = 1});
  const auto join = [&](const std::string& id, std::vector<GroupProtocol> protocols) {
    GroupJoinRequest request = group.request(id);
    request.protocols = std::move(protocols);
    group.join(request);
  };
  join("a", {{"range", "r"}, {"sticky", "s"}, {"sticky", "twice"}});
  join("b", {{"custom", ""}, {"sticky", ""}, {"range", ""}});
  join("c", {{"sticky", ""}, {"range", ""}});
  join("d", {{"custom", ""}});
  CHECK(group.joined.at("d").error == GroupError::kInconsistentProtocol);
  group.pass(1);
  CHECK(group.joined.at("a").protocol == "sticky");
  CHECK(group.joined.at("a").members.at(0).metadata == "s");
}

TEST_CASE("a repeated join starts a rebalance only for the leader or with new metadata") {
  TestGroup group;
  group.form();
  group.join("b");
  CHECK(group.joined.at("b").generation == 2);
  CHECK(group.state() == GroupState::kStable);

  GroupJoinRequest request = group.request("b");
  SUBCASE("new metadata") { request.protocols[0].metadata += "owned partitions"; }
  SUBCASE("the leader") { request = group.request("a"); }
  group.join(request);
  CHECK(group.state() == GroupState::kPreparingRebalance);
}

TEST_CASE("a silent member expires, but one that waits for its generation does not") {
  TestGroup group;
  group.form();
  group.pass(kSessionMs - 1);
  CHECK(group.heartbeat("b") == GroupError::kNone);
  group.pass(1);
  CHECK(group.heartbeat("a") == GroupError::kUnknownMember);

  GroupJoinRequest request = group.request("c");
  request.session_timeout_ms = limits::kMinSessionTimeoutMs;
  group.join(request);
  group.pass(kRebalanceMs - 1);
  CHECK(group.heartbeat("b") == GroupError::kRebalanceInProgress);
  group.pass(1);
  CHECK(group.joined.at("c").leader == "c");
  CHECK_FALSE(group.has_member("b"));
}

TEST_CASE("a leader that never sends the assignment is removed") {
  TestGroup group;
  group.join("a");
  group.join("b");
  group.join("a");
  group.sync("b");
  group.pass(kRebalanceMs);
  CHECK(group.synced.at("b").error == GroupError::kRebalanceInProgress);
  group.join("b");
  CHECK(group.joined.at("b").leader == "b");
}

TEST_CASE("an assignment over the limit is rejected, and the others join again") {
  TestGroup group;
  group.join("a");
  group.join("b");
  group.join("a");
  group.sync("b");
  group.sync("a", {{"b", std::string(limits::kMaxGroupAssignmentBytes + 1, 'x')}});
  CHECK(group.synced.at("a").error == GroupError::kGroupTooLarge);
  CHECK(group.synced.at("b").error == GroupError::kRebalanceInProgress);
}

TEST_CASE("a restarted static member keeps its assignment and fences its previous process") {
  TestGroup group;
  group.form("one", "two");
  group.table.take_changes();
  group.join("b2", "two");
  CHECK(group.joined.at("b2").generation == 2);
  CHECK(group.table.has_changes());
  group.sync("b2");
  CHECK(group.synced.at("b2").assignment == "for b");
  CHECK(group.heartbeat("b", "two") == GroupError::kFencedInstance);
  CHECK(group.heartbeat("a", "one") == GroupError::kNone);
}

TEST_CASE("a restarted static leader does not compute an assignment") {
  TestGroup group;
  group.form("one", "two");
  GroupJoinRequest request = group.request("a2", "one");
  SUBCASE("it can be told so") {
    group.join(request);
    CHECK(group.joined.at("a2").skip_assignment);
    CHECK(group.joined.at("a2").leader == "a2");
  }
  SUBCASE("an older client") {
    request.can_skip_assignment = false;
    group.join(request);
    CHECK(group.joined.at("a2").leader == "a");
    CHECK(group.joined.at("a2").members.empty());
  }
  CHECK(group.state() == GroupState::kStable);
}

TEST_CASE("a static member that restarts with other topics starts a rebalance") {
  TestGroup group;
  group.form("one", "two");
  GroupJoinRequest request = group.request("b2", "two");
  request.protocols[0].metadata = subscription_to("payments");
  group.join(request);
  CHECK(group.state() == GroupState::kPreparingRebalance);
  group.join("b3", "two");
  CHECK(group.joined.at("b2").error == GroupError::kFencedInstance);
}

TEST_CASE("an absent static leader stays a member but does not block the group") {
  TestGroup group;
  group.form("one", "two");
  group.join("c");
  group.pass(kRebalanceMs);
  CHECK(group.joined.at("c").leader == "c");
  CHECK(group.joined.at("c").members.size() == 3);
  CHECK(group.leave({.instance_id = "one"}) == GroupError::kNone);
  CHECK(group.leave({.instance_id = "one"}) == GroupError::kUnknownMember);
  CHECK(group.leave({"other", "two"}) == GroupError::kFencedInstance);
}

TEST_CASE("a new coordinator continues the generation, and expires absent members") {
  TestGroup group;
  group.form();
  const StoredGroup before = group.described();
  group.pass(kSessionMs - 1);
  group.fail_over();
  CHECK(group.described() == before);
  group.pass(kSessionMs - 1);
  CHECK(group.heartbeat("a") == GroupError::kNone);
  group.pass(1);
  CHECK_FALSE(group.has_member("b"));
}

TEST_CASE("a group can be deleted only without members, which frees its memory") {
  TestGroup group;
  CHECK(group.table.delete_group(group.key) == GroupError::kUnknownGroup);
  group.form();
  const std::size_t with_members = group.table.bytes();
  CHECK(group.table.delete_group(group.key) == GroupError::kNotEmpty);
  group.leave({"a"});
  group.leave({"b"});
  CHECK(group.state() == GroupState::kEmpty);
  const std::size_t empty = group.table.bytes();
  CHECK(empty < with_members);
  group.fail_over();
  CHECK(group.table.bytes() == empty);
  CHECK(group.table.delete_group(group.key) == GroupError::kNone);
  CHECK(group.table.bytes() == 0);
}

}  // namespace
}  // namespace andyx::server::group_test
