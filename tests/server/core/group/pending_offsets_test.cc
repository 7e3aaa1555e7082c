// Offsets that are committed in transactions.
#include "tests/server/core/group/test_group.h"
#include "tests/server/core/group/without_tombstones.h"

namespace andyx::server::group_test {
namespace {

constexpr std::int64_t kNothing = -1, kUnstable = -88;

// A group whose coordinator is replaced at each fetch, by one that replays the log and a snapshot.
struct PendingGroup : TestGroup {
  GroupError send(OffsetTransaction transaction, std::int64_t offset,
                  const MemberIdentity& member = {}, std::int32_t in_generation = -1) {
    return table
        .commit(key, {member, in_generation, {{.of = {1, 0}, .offset = offset}}, transaction}, now)
        .of(0);
  }
  void end(OffsetTransaction transaction, bool commits) {
    table.end_transaction(transaction, commits, now);
  }

  std::int64_t fetch(bool require_stable = true) {
    for (GroupChange& change : table.take_changes()) log.push_back(std::move(change));
    const std::vector<GroupChange> snapshot = table.snapshot();
    // A snapshot may have been written only in part.
    for (std::size_t written = 0; written <= snapshot.size(); ++written) {
      GroupTable replayed({});
      for (const GroupChange& change : log) replayed.restore(change);
      for (std::size_t i = 0; i < written; ++i) replayed.restore(snapshot[i]);
      REQUIRE(without_tombstones(replayed.snapshot()) == without_tombstones(snapshot));
    }
    fail_over();
    const auto found = table.fetch(key, std::nullopt, require_stable);
    if (found.empty()) return kNothing;
    return found[0].is_unstable ? kUnstable : found[0].offset;
  }

  std::vector<GroupChange> log;
};

TEST_CASE("a transaction's offset is unstable until its marker, and counts only if that commits") {
  PendingGroup group;
  REQUIRE(group.send({9, 1}, 10) == GroupError::kNone);
  CHECK(group.fetch() == kUnstable);
  CHECK(group.fetch(false) == kNothing);
  group.end({9, 1}, true);
  CHECK(group.fetch() == 10);
  group.send({9, 2}, 20);
  CHECK(group.fetch(false) == 10);
  group.end({9, 2}, false);
  CHECK(group.fetch() == 10);
}

TEST_CASE("late and repeated markers end no later transaction, and late offsets are rejected") {
  PendingGroup group;
  group.end({9, 1}, false);
  CHECK(group.fetch() == kNothing);
  CHECK(group.send({9, 1}, 10) == GroupError::kTransactionEnded);
  group.send({9, 3}, 30);
  for (const TransactionNumber late : {1U, 2U}) {
    group.end({9, late}, true);
    CHECK(group.fetch() == kUnstable);
  }
  group.end({9, 3}, true);
  group.end({9, 3}, false);
  CHECK(group.fetch() == 30);
  CHECK(group.send({9, 3}, 31) == GroupError::kTransactionEnded);
}

TEST_CASE("the offset that was sent last wins, whatever the order of markers and the clock") {
  PendingGroup group;
  group.send({8, 1}, 10);
  group.now.wall_us -= 5'000;
  group.send({9, 1}, 20);
  group.end({9, 1}, true);
  CHECK(group.fetch() == kUnstable);
  group.end({8, 1}, true);
  CHECK(group.fetch() == 20);
  group.send({8, 2}, 30);
  group.send({}, 40);
  group.end({8, 2}, true);
  CHECK(group.fetch() == 40);
}

TEST_CASE("a transaction's offsets are checked against the generation if it specifies one") {
  PendingGroup group;
  group.form();
  const std::int32_t generation = group.generation();
  CHECK(group.send({9, 1}, 1, {"a"}, generation - 1) == GroupError::kIllegalGeneration);
  CHECK(group.send({9, 1}, 1, {"gone"}, generation) == GroupError::kUnknownMember);
  CHECK(group.fetch() == kNothing);
  CHECK(group.send({9, 1}, 1, {"a"}, generation) == GroupError::kNone);
  CHECK(group.send({9, 1}, 2) == GroupError::kNone);
}

TEST_CASE("pending offsets do not expire but can be deleted, and markers are forgotten in time") {
  PendingGroup group;
  const TopicPaths paths = [](TopicId) { return "t/p/c/orders"; };
  group.send({9, 1}, 10);
  group.pass(std::uint64_t{30} * 24 * 3'600'000);
  group.table.expire(group.now, paths);
  CHECK(group.fetch() == kUnstable);
  CHECK(group.table.delete_group(group.key) == GroupError::kNone);
  group.end({9, 1}, true);
  CHECK(group.fetch() == kNothing);
  group.pass(600'000);
  group.table.expire(group.now, paths);
  CHECK(group.table.bytes() == 0);
}

}  // namespace
}  // namespace andyx::server::group_test
