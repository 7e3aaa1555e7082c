// A round that is written while the one before is being synced: who sees it when, and what is left
// of both when the disk or the power fails just then.
#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>
#include <thread>

#include "tests/integration/support/wait_until.h"
#include "tests/storage/support/fault_fs.h"
#include "tests/storage/support/open.h"

namespace andyx::storage::test {
namespace {

// Offset 0 of log 1 is acknowledged, and the sync of offset 1 hangs.
struct Overlap {
  static constexpr std::size_t kPayload = 600'000;

  TempDir directory{TempDir::kMemory};
  std::shared_ptr<FaultFileSystem> disk =
      std::make_shared<FaultFileSystem>(directory.path() + "/grave");
  ShardOptions options{.directory = directory.path() + "/data"};
  Recorder recorder;
  std::unique_ptr<StorageShard> shard;

  explicit Overlap(std::uint32_t hung_sync_ms = 60'000) {
    ShardOptions impatient = options;
    impatient.hung_sync_ms = hung_sync_ms;
    shard = open_or_fail(impatient, disk);
    REQUIRE(append(*shard, 1, 0, {.payload_bytes = kPayload}) == ErrorCode::kOk);
    disk->hang_syncs(FileKind::kWal);
    submit(1);
    disk->wait_until_hanging();
  }
  ~Overlap() { disk->release(); }

  void submit(Offset offset, std::vector<StatePut> puts = {}) {
    WriteGroup group{.token = offset};
    group.appends.push_back({1, make_batch(1, offset, {.payload_bytes = kPayload})});
    group.puts = std::move(puts);
    const Status submitted = shard->submit(std::move(group), recorder);
    REQUIRE(submitted);
  }
  void write_next() {
    submit(2);
    const std::string wal = files_in(options.directory + "/db", ".log").back();
    REQUIRE(
        andyx::test::wait_until([&] { return std::filesystem::file_size(wal) > 3 * kPayload; }));
  }
  void check_answers(std::size_t count, ErrorCode code) {
    const auto results = recorder.wait(count);
    for (std::size_t i = 0; i < count; ++i) {
      CHECK(results[i].token == i + 1);
      CHECK(results[i].error == code);
    }
  }
  static void check_opens_whole(const std::string& path, Offset end) {
    RecoveryReport report;
    const auto opened = open_or_fail({.directory = path}, nullptr, &report);
    CHECK(report.data_loss == "");
    CHECK(report.warnings.empty());
    CHECK(opened->lost().empty());
    CHECK(read_all(*opened, 1, 0, kPayload) == end);
    CHECK(append(*opened, 1, end) == ErrorCode::kOk);
  }
};

TEST_CASE_FIXTURE(Overlap, "overlapping rounds are neither answered nor read before their syncs") {
  write_next();
  CHECK(recorder.results().empty());
  CHECK(read_all(*shard, 1, 0, kPayload) == 1);
  CHECK(shard->status().sync_running_us > 0);
  disk->release();
  check_answers(2, ErrorCode::kOk);
  CHECK(read_all(*shard, 1, 0, kPayload) == 3);
  disk->lose_power_at(disk->operations());
  shard.reset();
  disk->lose_power();
  check_opens_whole(options.directory, 3);
}

TEST_CASE_FIXTURE(Overlap, "a torn round before an overlapping one is not taken for damage") {
  write_next();
  const std::string left = directory.path() + "/left";
  copy_as_killed(options.directory, left);
  SUBCASE("killed") { check_opens_whole(left, 2); }
  SUBCASE("the power failed when the disk had all but one page") {
    std::fstream(files_in(left + "/db", ".log").back(), std::ios::in | std::ios::out)
            .seekp(kPayload * 3 / 2 / 4096 * 4096)
        << std::string(4096, '\0');
    check_opens_whole(left, 1);
  }
}

TEST_CASE_FIXTURE(Overlap, "a failed sync fails the overlapping round, which never becomes whole") {
  write_next();
  submit(3);
  disk->fail_syncs(FileKind::kWal, true);
  disk->release();
  check_answers(3, ErrorCode::kStorageFailed);
  shard.reset();
  check_opens_whole(options.directory, 2);
}

TEST_CASE_FIXTURE(Overlap, "a failed overlapping write is answered after the round before it") {
  disk->fail_writes(FileKind::kWal, rocksdb::IOStatus::NoSpace("injected"));
  submit(2);
  REQUIRE(andyx::test::wait_until([&] { return !shard->read(1, 0, 1); }));
  disk->release();
  check_answers(2, ErrorCode::kStorageFailed);
  shard.reset();
  check_opens_whole(options.directory, 2);
}

TEST_CASE_FIXTURE(Overlap,
                  "state beside a batch that could be overlapping is not read before its sync") {
  disk->release();
  check_answers(1, ErrorCode::kOk);
  disk->hang_syncs(FileKind::kWal);
  submit(2, {{Table::kMeta, "key", "value"}});
  disk->wait_until_hanging();
  CHECK_FALSE(shard->get(Table::kMeta, "key").value().has_value());
  disk->release();
  check_answers(2, ErrorCode::kOk);
  CHECK(shard->get(Table::kMeta, "key").value() == "value");
}

TEST_CASE("the hung sync of an overlapping round fences the shard, and all are answered") {
  Overlap hung(1'000);
  std::size_t count = 1;  // too little for a round, until the fence wakes the writer
  while (count < 500 && hung.shard->submit({.token = count + 1}, hung.recorder)) ++count;
  hung.check_answers(count, ErrorCode::kStorageFailed);
  hung.disk->release();
  CHECK(hung.shard->close().error().code == ErrorCode::kStorageFailed);
  CHECK(hung.recorder.results().size() == count);
  CHECK(hung.shard->log_state(1)->end_offset == 1);
}

TEST_CASE("a reader that hangs in opening a file does not hold up the writer") {
  Overlap hung;
  hung.disk->release();
  hung.recorder.wait(1);
  hung.disk->hang_opens(FileKind::kWal);
  const std::jthread reader([&] { (void)hung.shard->read(1, 0, 1); });
  hung.disk->wait_until_hanging();
  hung.submit(2);
  CHECK(andyx::test::wait_until([&] { return hung.recorder.results().size() == 2; }));
  hung.disk->release();
  CHECK(hung.recorder.wait(2).back().error == ErrorCode::kOk);
}

}  // namespace
}  // namespace andyx::storage::test
