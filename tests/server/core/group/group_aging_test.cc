// Large and old tables: their changes, snapshots in parts, and the cost of their expiry.
#include <random>

#include "server/core/group/group_journal.h"
#include "server/core/group/offsets_logs.h"
#include "tests/seed.h"
#include "tests/server/core/group/test_group.h"
#include "tests/server/core/group/without_tombstones.h"

namespace andyx::server::group_test::aging {
namespace {

constexpr std::uint64_t kDayMs = 86'400'000;

std::optional<std::string> any_path(TopicId) { return "t/p/c/topic"; }

void expire_all(TestGroup& group, const TopicPaths& paths = any_path) {
  while (group.table.expire(group.now, paths).more) {
  }
}

// Commits, deletes and ends transactions in random groups.
struct RandomGroups : TestGroup {
  std::uint32_t below(std::uint32_t bound) { return static_cast<std::uint32_t>(random() % bound); }
  void step() {
    key.id = std::to_string(below(40));
    pass(1);
    GroupCommitRequest request{.offsets = {{.of = {1 + below(3), below(5)}, .offset = below(100)}}};
    const std::uint32_t kind = below(10);
    if (kind == 0) {
      table.delete_group(key);
    } else if (kind == 1) {
      table.end_transaction({7, number++}, below(2) == 0, now);
    } else {
      if (kind < 6) request.transaction = {7, number};
      table.commit(key, request, now);
    }
  }

  std::mt19937 random{andyx::test::printed_seed()};
  TransactionNumber number = 1;
};

TEST_CASE_FIXTURE(RandomGroups,
                  "a reader of changes ends up with the same groups, however far it falls behind") {
  std::map<GroupKey, GroupView> known;
  GroupCursor cursor;
  int resets = 0;
  for (int round = 0; round < 100; ++round) {
    for (std::uint32_t left = round == 50 ? 20'000 : below(20); left > 0; --left) step();
    const GroupPage page = table.list({.since = cursor}, {}, any_path);
    if (page.is_reset) known.clear();
    resets += page.is_reset ? 1 : 0;
    for (const GroupView& view : page.groups) {
      known[view.key] = view;
      if (view.state == GroupState::kDead) known.erase(view.key);
    }
    cursor = page.cursor.value_or(GroupCursor{});
    REQUIRE(std::ranges::equal(std::views::values(known), table.list({}, {}, any_path).groups));
    REQUIRE(table.list({.since = cursor}, {}, any_path).groups.empty());
  }
  CHECK(resets == 2);
}

TEST_CASE_FIXTURE(RandomGroups,
                  "one snapshot in parts restores the table, whatever happens between the parts") {
  GroupJournal journal(table, 4'096);
  std::vector<std::string> log;
  for (int snapshots = 0; snapshots < 10;) {
    step();
    if (!journal.wants_write()) continue;
    for (std::string& record : journal.begin_write(log.size())) log.push_back(std::move(record));
    journal.write_committed();
    const Offset start = decode_group_record(span_of(log.back()))->snapshot_start;
    if (start == kNoOffset) continue;
    ++snapshots;
    CHECK(log.size() - start > 10);
    GroupTable loaded({});
    GroupJournal loading(loaded);
    for (Offset i = start; i < log.size(); ++i) REQUIRE(loading.restore(span_of(log[i])));
    REQUIRE(without_tombstones(loaded.snapshot()) == without_tombstones(table.snapshot()));
  }
}

TEST_CASE_FIXTURE(TestGroup,
                  "a group that exceeds a message is restored completely or not at all") {
  GroupJoinRequest large = request("a");
  large.protocols[0].metadata.resize(10 * limits::kMiB);
  join(large);
  const auto records = GroupJournal(table, SIZE_MAX / 8).begin_write(0);
  REQUIRE(records.size() == 3);
  GroupTable loaded({});
  GroupJournal loading(loaded);
  for (const std::size_t index : {0U, 1U, 0U, 2U, 1U, 2U})
    REQUIRE(loading.restore(span_of(records[index])));
  CHECK(loaded.bytes() == 0);
  for (const std::string& record : records) REQUIRE(loading.restore(span_of(record)));
  CHECK(loaded.snapshot() == table.snapshot());
}

TEST_CASE_FIXTURE(TestGroup, "the expiry visits no abandoned group before it is due") {
  for (int i = 0; i < 2'000; ++i) {
    key.id = std::to_string(i);
    commit("", -1);
  }
  expire_all(*this);
  pass(6 * kDayMs);
  int lookups = 0;
  expire_all(*this, [&](TopicId topic) {
    ++lookups;
    return any_path(topic);
  });
  CHECK(lookups == 0);
  SUBCASE("by their age") {
    pass(kDayMs);
    expire_all(*this);
  }
  SUBCASE("with their topic") {
    table.topics_deleted();
    expire_all(*this, [](TopicId) { return std::nullopt; });
  }
  CHECK(table.bytes() == 0);
}

TEST_CASE_FIXTURE(TestGroup,
                  "a group from a clock that was ahead expires a week after the correction") {
  const TimeUs correct_us = now.wall_us;
  pass(365 * kDayMs);
  commit("", -1);
  join("a");
  leave({"a"});
  expire_all(*this);
  now.wall_us = correct_us;
  for (const std::uint64_t days : {0U, 6U, 1U}) {
    CHECK(table.bytes() > 0);
    pass(days * kDayMs);
    expire_all(*this);
  }
  CHECK(table.bytes() == 0);
}

TEST_CASE_FIXTURE(TestGroup,
                  "a clock that is briefly behind does not shorten the life of offsets") {
  pass(365 * kDayMs);
  commit("", -1);
  for (const std::uint64_t days : {30U, 1U}) {
    now.wall_us -= static_cast<TimeUs>(days * kDayMs * 1'000);
    expire_all(*this);
    pass(days * kDayMs);
    expire_all(*this);
    CHECK(table.fetch(key, std::nullopt).size() == 1);
  }
}

TEST_CASE_FIXTURE(TestGroup, "a commit can ask for a longer retention, but not for a shorter one") {
  table.commit(key,
               {.offsets = {{.of = {1, 0}, .retention_ms = kDayMs},
                            {.of = {1, 1}, .retention_ms = 30 * kDayMs}}},
               now);
  for (const auto& [days, left] : {std::pair(6U, 2U), {23U, 1U}, {1U, 0U}}) {
    pass(days * kDayMs);
    expire_all(*this);
    CHECK(table.fetch(key, std::nullopt).size() == left);
  }
}

TEST_CASE_FIXTURE(RandomGroups,
                  "a reader of the offsets topic ends up with the same state as a new one") {
  const auto paths = [](TopicId topic) { return std::to_string(topic); };
  const auto follow = [&](OffsetsLogs& logs, Offset from,
                          std::map<std::string, std::string>& state) {
    const OffsetsPage page = logs.read(table, key.name_space, {from, SIZE_MAX}, now, paths).value();
    for (const auto& [offset, record] : page.records) {
      state[record.key] = record.value;
      if (record.value.empty()) state.erase(record.key);
    }
    return page.end;
  };
  OffsetsLogs logs(limits::kMiB);
  std::map<std::string, std::string> known;
  Offset next = 0;
  for (int round = 0; round < 100; ++round) {
    for (std::uint32_t left = round == 50 ? 20'000 : below(20); left > 0; --left) step();
    next = follow(logs, next, known);
    OffsetsLogs fresh(limits::kMiB);
    std::map<std::string, std::string> expected;
    follow(fresh, 0, expected);
    REQUIRE(known == expected);
  }
  CHECK(known.size() > 40);
  CHECK_FALSE(OffsetsLogs(1'000).read(table, key.name_space, {}, now, paths));
  pass(kDayMs);
  logs.expire(now);
  CHECK(logs.bytes() == 0);
}

TEST_CASE_FIXTURE(RandomGroups,
                  "a reader of the offsets topic misses no deletion across snapshots") {
  const auto paths = [](TopicId topic) { return std::to_string(topic); };
  using State = std::map<std::string, std::string>;
  const auto follow = [&](State& state) {
    OffsetsLogs logs(limits::kMiB);
    const auto page =
        logs.read(table, key.name_space, {.from = 0, .max_bytes = SIZE_MAX}, now, paths);
    REQUIRE(page);
    for (const auto& [offset, record] : page->records) state[record.key] = record.value;
    std::erase_if(state, [](const auto& each) { return each.second.empty(); });
  };
  State known;
  for (int round = 0; round < 30; ++round) {
    for (std::uint32_t left = below(30); left > 0; --left) step();
    GroupTable loaded{GroupOptions{}};
    for (GroupChange& change : table.snapshot()) loaded.restore(std::move(change));
    std::swap(table, loaded);
    follow(known);
    State expected;
    follow(expected);
    REQUIRE(known == expected);
  }
  CHECK(table.tombstones().bytes() > 0);
  pass(kDayMs);
  expire_all(*this);  // deletes the empty groups
  expire_all(*this);  // starts the day of their tombstones
  pass(kDayMs - 1);
  expire_all(*this);
  CHECK(table.tombstones().bytes() > 0);
  pass(1);
  expire_all(*this);
  CHECK(table.tombstones().bytes() == 0);
}

TEST_CASE_FIXTURE(
    TestGroup,
    "a new offsets log has the tombstones of a topic whose offsets have not expired yet") {
  commit("", -1);
  const auto count_tombstones = [&](const TopicPaths& paths) {
    const auto page =
        OffsetsLogs(limits::kMiB)
            .read(table, key.name_space, {.from = 0, .max_bytes = SIZE_MAX}, now, paths, any_path);
    REQUIRE(page);
    return std::ranges::count_if(page->records,
                                 [](const auto& each) { return each.second.value.empty(); });
  };
  CHECK(count_tombstones(any_path) == 0);
  CHECK(count_tombstones([](TopicId) { return std::nullopt; }) == 1);
}

TEST_CASE("the tombstones of one tenant are bounded, and displace none of another") {
  GroupTombstones tombstones;
  tombstones.add({.key = {.name_space = "quiet/p/c", .id = "group"}, .partitions = {}});
  for (int i = 0; i < 20'000; ++i)
    tombstones.add({.key = {.name_space = "noisy/p/c", .id = std::to_string(i)}, .partitions = {}});
  CHECK(tombstones.bytes() <= 2 * limits::kMiB);
  CHECK(tombstones.of_tenant("quiet").size() == 1);
  CHECK(tombstones.of_tenant("noisy").back().key.id == "19999");
}

}  // namespace
}  // namespace andyx::server::group_test::aging
