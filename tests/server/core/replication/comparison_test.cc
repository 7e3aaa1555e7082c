#include "server/core/replication/comparison.h"

#include <doctest/doctest.h>

#include "tests/server/core/replication/main_core_fixture.h"

namespace andyx::server::comparison_test {

using Verdict = ComparisonVerdict;
using enum ComparisonVerdict::Kind;
using enum Recency;

// Node 1 is the main, and all three nodes are online and in sync.
struct Comparison {
  Verdict after(std::uint64_t waited_ms) const {
    return judge_comparison({.record = record,
                             .others = others,
                             .waited_ms = waited_ms,
                             .patience_ms = 3'000,
                             .stopped_cleanly = stopped_cleanly,
                             .is_damaged = is_damaged,
                             .accepts_loss = accepts_loss});
  }
  void fetched(NodeId node, Recency messages, Recency internal) {
    others[node - 2] = {node, messages, internal};
  }
  // Node 3 has left the sets, and node 2 is eligible but offline.
  void leave_one_offline_member() {
    record.in_sync = {1};
    record.eligible = {2};
    record.find(2)->alive = false;
  }
  void give_up(NodeId node) { others[node - 2].is_given_up = true; }

  ReplicationRecord record = main_core_test::Fixture().record;
  std::vector<ComparedReplica> others{{2}, {3}};
  bool stopped_cleanly = false, is_damaged = false, accepts_loss = false;
};

TEST_CASE("a longer log of an earlier epoch is not more recent") {
  CHECK(recency_of({3, 99}, {4, 10}) == kBehind);
  CHECK(recency_of({5, 2}, {4, 10}) == kLaterEpoch);
  CHECK(recency_of({4, 11}, {4, 10}) == kLonger);
  CHECK(recency_of({4, 10}, {4, 10}) == kEqual);
}

TEST_CASE("a log that was reset is compared by its end alone") {
  CHECK(recency_of({0, 10}, {4, 10}) == kEqual);
  CHECK(recency_of({0, 20}, {4, 10}) == kLonger);
  CHECK(recency_of({4, 10}, {0, 20}) == kBehind);
}

TEST_CASE("a later epoch does not win against two members that agree") {
  Comparison c;
  c.fetched(2, kLaterEpoch, kEqual);
  CHECK(c.after(0) == Verdict{kWait, 3});
  CHECK(c.after(3'000) == Verdict{kHandOver, 2});
  c.fetched(3, kEqual, kEqual);
  CHECK(c.after(0) == Verdict{kServe});
}

TEST_CASE("a damaged log leads only if nothing shows that the main is complete") {
  Comparison c;
  c.fetched(3, kLonger, kEqual);
  c.others[1].is_damaged = true;
  CHECK(c.after(3'000) == Verdict{kHandOver, 3});
  SUBCASE("another member agrees with the main") {
    c.fetched(2, kEqual, kEqual);
    CHECK(c.after(0) == Verdict{kServe});
  }
  SUBCASE("it is no member") {
    c.leave_one_offline_member();
    c.give_up(2);
    CHECK(c.after(3'000) == Verdict{kServeUnverified, 2});
  }
}

TEST_CASE("a main serves as soon as every online member has shown that it is not ahead") {
  Comparison c;
  c.fetched(2, kEqual, kBehind);
  CHECK(c.after(0) == Verdict{kWait, 3});
  CHECK(c.after(3'000) == Verdict{kServe});
  c.others[1].messages = kEqual;
  CHECK(c.after(0) == Verdict{kWait, 3});
  c.fetched(3, kEqual, kEqual);
  CHECK(c.after(0) == Verdict{kServe});
}

TEST_CASE("a main does not wait for an offline member if another one has responded") {
  Comparison c;
  c.record.find(3)->alive = false;
  c.fetched(2, kEqual, kEqual);
  CHECK(c.after(0) == Verdict{kServe});
}

TEST_CASE("a main that lacks only acknowledgements hands over too") {
  Comparison c;
  c.fetched(3, kEqual, kLonger);
  CHECK(c.after(0) == Verdict{kHandOver, 3});
  CHECK(c.after(100'000) == Verdict{kHandOver, 3});
}

TEST_CASE("a member that is ahead in one log catches up on the other before the handover") {
  Comparison c;
  c.fetched(2, kLaterEpoch, kBehind);
  CHECK(c.after(100'000) == Verdict{kWait, 2});
  c.fetched(2, kLaterEpoch, kEqual);
  CHECK(c.after(100'000) == Verdict{kHandOver, 2});
}

TEST_CASE("a replica that has left the sets cannot confirm the main") {
  Comparison c;
  c.leave_one_offline_member();
  c.fetched(3, kBehind, kEqual);
  SUBCASE("min-in-sync is 2") {}
  SUBCASE("min-in-sync is 1") { c.record.min_in_sync = 1; }
  CHECK(c.after(UINT64_MAX) == Verdict{kWait, 2});
}

TEST_CASE("if the member is given up, the best remaining log leads") {
  Comparison c;
  c.leave_one_offline_member();
  SUBCASE("by an operator") { c.give_up(2); }
  SUBCASE("by unclean-election") { c.accepts_loss = true; }
  CHECK(c.after(2'999) == Verdict{kWait, 2});  // Node 3 has time to fetch.
  CHECK(c.after(3'000) == Verdict{kServeUnverified, 2});
  c.fetched(3, kLonger, kEqual);
  CHECK(c.after(3'000) == Verdict{kForceElection, 3});
  c.fetched(3, kLaterEpoch, kBehind);
  CHECK(c.after(3'000) == Verdict{kWait, 3});
  c.fetched(3, kLaterEpoch, kEqual);
  CHECK(c.after(3'000) == Verdict{kForceElection, 3});
}

TEST_CASE("a main waits for every member that is not given up") {
  Comparison c;
  c.record.find(3)->alive = false;
  c.give_up(3);
  CHECK(c.after(UINT64_MAX) == Verdict{kWait, 2});
  c.record.find(2)->alive = false;
  CHECK(c.after(UINT64_MAX) == Verdict{kWait, 2});
  c.give_up(2);
  CHECK(c.after(3'000).kind == kServeUnverified);
}

TEST_CASE("a main does not wait for an offline member if that cannot protect anything") {
  Comparison c;
  c.leave_one_offline_member();
  SUBCASE("it has stopped cleanly") { c.stopped_cleanly = true; }
  SUBCASE("there is no other member") { c.record.eligible.clear(); }
  CHECK(c.after(0) == Verdict{kServe});
}

TEST_CASE("a damaged main waits briefly for its repair") {
  Comparison c;
  c.fetched(2, kEqual, kEqual);
  c.fetched(3, kEqual, kEqual);
  c.is_damaged = true;
  CHECK(c.after(0) == Verdict{kWait, 0});
  CHECK(c.after(3'000) == Verdict{kServe});
}

TEST_CASE("an unconfirmed main does not make a more recent log truncate") {
  main_core_test::Fixture f;
  f.copy.is_unconfirmed = true;
  f.fetch(2, 15, 4, 15);
  CHECK(f.answer().refusal == FetchRefusal::kMoreRecent);
  CHECK(f.core().recency_of(2) == kLonger);
  f.fetch(3, 6, 4, 6);
  CHECK(f.answer().kind == FetchAnswer::Kind::kMatched);
  f.core().confirm(f.now);
  f.fetch(2, 15, 4, 15);
  CHECK(f.answer().kind == FetchAnswer::Kind::kDiverged);
}

TEST_CASE("an unconfirmed main neither appends nor commits") {
  main_core_test::Fixture f;
  f.copy.is_unconfirmed = true;
  f.all_follow();
  CHECK(f.core().may_append(protocol::Acks::main, f.now).error().code == ErrorCode::kNotMain);
  CHECK(f.copy.committed == 0);
  f.core().confirm(f.now);
  CHECK(f.copy.committed == 10);
  CHECK(f.core().serving());
}

TEST_CASE("an unconfirmed main adds no replica, which would end the eligibility of another") {
  main_core_test::Fixture f(3, {1});
  f.record.eligible = {2};
  f.copy.is_unconfirmed = true;
  f.fetch(3, 10, 4, 10);
  f.core().tick(f.now += 5'000);
  CHECK(f.proposed().empty());
  f.core().confirm(f.now);
  CHECK(f.proposed() == std::vector<NodeId>{1, 3});
}

TEST_CASE(
    "a main commits alone only after it has been confirmed and has released the other member") {
  main_core_test::Fixture f(2, {1});
  f.record.min_in_sync = 1;
  f.record.eligible = {2};
  f.copy.is_unconfirmed = true;
  f.core().tick(f.now += 5'000);
  CHECK(f.proposed().empty());
  f.core().confirm(f.now);
  CHECK(f.proposed() == std::vector<NodeId>{1});
  CHECK(f.copy.committed == 0);
  f.record.eligible.clear();
  f.image({1});
  CHECK(f.copy.committed == 10);
  CHECK(f.proposed().empty());
}

}  // namespace andyx::server::comparison_test
