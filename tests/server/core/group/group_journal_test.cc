#include "server/core/group/group_journal.h"

#include "tests/server/core/group/test_group.h"

namespace andyx::server::group_test {
namespace {

struct JournalFixture {
  void await(GroupJournal::Needs needs = GroupJournal::Needs::kCommittedState) {
    journal.await(needs, [this](const Status& status) { ++(status ? confirmed : failed); });
  }

  TestGroup group;
  GroupJournal journal{group.table, 4'096};
  int confirmed = 0, failed = 0;
};

TEST_CASE_FIXTURE(JournalFixture, "a result waits for the changes before it, and no others") {
  await();
  CHECK(confirmed == 1);
  CHECK_FALSE(journal.wants_write());

  group.commit("", -1);
  await();
  journal.begin_write(0);
  await();
  group.commit("", -1);
  await();
  CHECK(confirmed == 1);
  journal.write_committed();
  CHECK(confirmed == 3);
  journal.begin_write(1);
  await(GroupJournal::Needs::kProofOfMain);
  journal.fail({ErrorCode::kTimedOut, "test"});
  CHECK(failed == 2);
}

TEST_CASE_FIXTURE(JournalFixture, "a write that began earlier does not prove who is main") {
  group.commit("", -1);
  journal.begin_write(0);
  await(GroupJournal::Needs::kProofOfMain);
  journal.write_committed();
  CHECK(confirmed == 0);
  CHECK(journal.begin_write(1).size() == 1);
  journal.write_committed();
  CHECK(confirmed == 1);
}

TEST_CASE_FIXTURE(JournalFixture, "the log stays short, and survives the loss of a snapshot") {
  group.commit("", -1, {.of = {2, 0}, .offset = 1, .leader_epoch = 4, .metadata = "rare"});
  std::vector<std::string> log;
  Offset start = 0;
  for (std::int64_t offset = 0; offset < 500; ++offset) {
    group.commit("", -1, {.of = {1, 0}, .offset = offset});
    for (std::string& record : journal.begin_write(log.size())) log.push_back(std::move(record));
    start = journal.write_committed().value_or(start);
  }
  CHECK(log.size() - start < 50);
  const std::vector<TopicPartition> rare{{2, 0}};
  for (Offset lost = start; lost + 1 < log.size(); ++lost) {
    GroupTable table({});
    GroupJournal loading(table);
    for (Offset i = start; i < log.size(); ++i) {
      if (i != lost) REQUIRE(loading.restore(span_of(log[i])));
    }
    CHECK(table.fetch(group.key, rare) == group.table.fetch(group.key, rare));
  }
}

TEST_CASE_FIXTURE(JournalFixture, "the largest group and commit fit into messages") {
  GroupJoinRequest request = group.request("a");
  request.protocols[0].metadata.resize(limits::kMaxGroupMemberBytes - 1'000);
  group.join(request);
  group.sync("a", {{"a", std::string(limits::kMaxGroupAssignmentBytes, 'x')}});
  REQUIRE(group.state() == GroupState::kStable);
  GroupCommitRequest commit{.member = {"a"}, .generation = 1};
  for (std::uint32_t i = 0; i < 3'000; ++i)
    commit.offsets.push_back({.of = {1, i}, .metadata = std::string(4'096, 'm')});
  group.table.commit(group.key, std::move(commit), group.now);

  GroupTable table({});
  GroupJournal loading(table);
  for (const std::string& record : journal.begin_write(0)) {
    CHECK(record.size() < limits::kMaxMessageBytes);
    REQUIRE(loading.restore(span_of(record)));
  }
  CHECK(table.snapshot() == group.table.snapshot());
}

}  // namespace
}  // namespace andyx::server::group_test
