// Recovery knows the end of every log, even if the watermark's sector cannot name them all.
#include <doctest/doctest.h>

#include <filesystem>

#include "storage/end_journal.h"
#include "tests/storage/support/open.h"

namespace andyx::storage::test {
namespace {

// Log 1 is idle. The first batch of log 2 is followed by rounds of appends to many other logs.
struct ManyLogs {
  static constexpr LogId kFirstBusy = 100, kBusyLogs = 1'000;

  ManyLogs() {
    REQUIRE(append(*shard, 1, 0, {}) == ErrorCode::kOk);
    REQUIRE(shard->close());
    // The reclaimer would flush the WAL at some point after a log is dropped.
    shard = open_or_fail({.directory = source.path(), .reclaims_space = false});
    append_to_busy_logs();
    REQUIRE(append(*shard, 2, 0, {.count = 5}) == ErrorCode::kOk);
  }
  void append_to_busy_logs() {
    WriteGroup group;
    for (LogId log = kFirstBusy; log < kFirstBusy + kBusyLogs; ++log)
      group.appends.push_back({log, make_batch(log, busy_end)});
    REQUIRE(write(*shard, std::move(group)) == ErrorCode::kOk);
    ++busy_end;
  }
  void kill_and_lose_wal() const {
    copy_as_killed(source.path(), work);
    for (const std::string& wal : files_in(work + "/db", ".log")) std::filesystem::remove(wal);
  }
  void recover() {
    shard = open_or_fail({.directory = work, .accept_data_loss = true}, nullptr, &report);
  }
  Offset end_of(LogId log) const { return shard->log_state(log).value_or(LogState{}).end_offset; }

  TempDir source{TempDir::kMemory}, copies{TempDir::kMemory};
  std::string work = copies.path() + "/work";
  std::unique_ptr<StorageShard> shard = open_or_fail({.directory = source.path()});
  Offset busy_end = 0;
  RecoveryReport report;
};

TEST_CASE_FIXTURE(ManyLogs, "a lost WAL costs each of many logs exactly what it had") {
  int rounds = 1;
  SUBCASE("in the first journal") {}
  SUBCASE("after the journal has changed its file") { rounds = 30; }
  for (int round = 0; round < rounds; ++round) append_to_busy_logs();
  REQUIRE(shard->drop_log(kFirstBusy));
  REQUIRE(shard->truncate(kFirstBusy + 1, 1));
  REQUIRE(append(*shard, 3, 0, {}) == ErrorCode::kOk);
  kill_and_lose_wal();
  recover();
  CHECK(end_of(1) == 1);
  CHECK(end_of(2) == 5);
  CHECK(end_of(kFirstBusy) == 0);
  CHECK(end_of(kFirstBusy + 1) == 1);
  for (LogId log = kFirstBusy + 2; log < kFirstBusy + kBusyLogs; ++log)
    REQUIRE(end_of(log) == busy_end);
  REQUIRE_FALSE(shard->lost().empty());
  CHECK(shard->lost().front().log == 2);
  CHECK(report.ends_proved);
}

TEST_CASE_FIXTURE(ManyLogs, "without the journal, the report says that a loss is an upper bound") {
  append_to_busy_logs();
  kill_and_lose_wal();
  flip_bit(work + "/watermark", 8'200, 0);
  recover();
  CHECK(end_of(1) > 1);
  CHECK(report.data_loss.contains("upper bound"));
  CHECK_FALSE(report.ends_proved);
}

TEST_CASE_FIXTURE(ManyLogs, "an offset is not reused if its record is newer than the watermark") {
  const std::string earlier = copies.path() + "/earlier";
  copy_as_killed(source.path(), earlier);
  REQUIRE(append(*shard, 2, 5, {.payload_bytes = 100}) == ErrorCode::kOk);
  for (int round = 0; round < 2; ++round) append_to_busy_logs();
  copy_as_killed(source.path(), work);
  for (const char* name : {"/watermark", "/copy/watermark"})
    andyx::test::write_file(work + name, read_file(earlier + name));
  const std::string wal = files_in(work + "/db", ".log").back();
  overwrite(wal, read_file(wal).find(payload_at(2, 5, 100)), std::string(200, '\0'));
  recover();
  CHECK(end_of(2) >= 6);
  CHECK(report.data_loss.contains("upper bound"));
}

TEST_CASE("the journal of ends stays within a multiple of its live size") {
  EndJournal journal;
  std::string file;
  for (Offset end = 1; end <= 100'000; ++end) {
    const LogEnd moved{static_cast<LogId>(end % 10), end};
    const std::string bytes = journal.append({&moved, 1});
    file.resize(journal.extent().bytes - bytes.size());
    file += bytes;
  }
  CHECK(file.size() <= 256 << 10);
  EndsByLog ends;
  REQUIRE(EndJournal::decode(file, journal.extent(), ends));
  CHECK(ends.size() == 10);
  CHECK(ends.at(0) == 100'000);
  CHECK(ends.at(1) == 99'991);
}

}  // namespace
}  // namespace andyx::storage::test
