// Power failure at every write of a workload: what was acknowledged is there, nothing else has
// holes.
#include <doctest/doctest.h>

#include <atomic>
#include <map>
#include <random>
#include <utility>
#include <vector>

#include "tests/seed.h"
#include "tests/storage/support/fault_fs.h"
#include "tests/storage/support/open.h"

using namespace andyx;
using namespace andyx::storage;
using namespace andyx::storage::test;

namespace {

constexpr std::size_t kPowerPayload = 700;
constexpr std::size_t kPowerGeneration = 30'000;
constexpr LogId kLogs = 3;

// What the workload was told; unknown ends of what it was not.
struct Told {
  std::map<LogId, Offset> end;  // acknowledged
  std::map<LogId, Offset> start;
  bool drop_asked = false;
  Offset truncated_to = 0;  // asked for; log 3
  bool truncation_asked = false;
  bool truncation_done = false;
};

void append_group(StorageShard& shard, LogId log, Offset base, Told& told) {
  WriteGroup group;
  group.appends.push_back(
      {log, make_batch(log, base, {.count = 2, .payload_bytes = kPowerPayload})});
  group.puts.push_back({Table::kMeta, "end/" + std::to_string(log), std::to_string(base + 2)});
  if (write(shard, std::move(group)) == ErrorCode::kOk) told.end[log] = base + 2;
}

// Two logs that grow, one of them trimmed; a log that is truncated and grows again; one that is
// dropped.
Told run_workload(StorageShard& shard) {
  Told told;
  for (Offset base = 0; base < 60; base += 2) {
    for (LogId log = 1; log <= kLogs; ++log) append_group(shard, log, base, told);
    if (append(shard, 9, base, {.count = 2, .payload_bytes = kPowerPayload}) == ErrorCode::kOk)
      told.end[9] = base + 2;
    if (base == 30 && told.end[1] >= 20 && shard.advance_start(1, 20)) told.start[1] = 20;
    if (base == 40) told.drop_asked = shard.drop_log(9).has_value();
  }
  if (told.end[3] == 60) {
    told.truncation_asked = true;
    told.truncation_done = shard.truncate(3, 50).has_value();
    if (told.truncation_done) {
      told.end[3] = 50;
      append_group(shard, 3, 50, told);
    }
  }
  return told;
}

void check_after(StorageShard& shard, const Told& told) {
  for (LogId log = 1; log <= kLogs; ++log) {
    CAPTURE(log);
    const auto found = shard.log_state(log);
    const auto acknowledged = told.end.find(log);
    if (acknowledged != told.end.end() && acknowledged->second > 0) {
      REQUIRE(found);
      const bool may_be_cut = log == 3 && told.truncation_asked && !told.truncation_done;
      CHECK(found->end_offset >= (may_be_cut ? Offset{50} : acknowledged->second));
    }
    if (!found) continue;
    CHECK(read_all(shard, log, found->start_offset, kPowerPayload) == found->end_offset);
    if (log == 3 && told.truncation_asked) continue;  // its state put was not cut
    CHECK(shard.get(Table::kMeta, "end/" + std::to_string(log)).value() ==
          std::to_string(found->end_offset));
  }
  if (const auto dropped = shard.log_state(9)) {
    if (told.end.contains(9)) CHECK(dropped->end_offset >= told.end.at(9));
    CHECK(read_all(shard, 9, dropped->start_offset, kPowerPayload) == dropped->end_offset);
  }
}

struct Outcome {
  Told told;
  std::uint64_t operations = 0;
};

Outcome run_and_lose_power(std::uint64_t at, std::uint64_t seed) {
  const TempDir directory(TempDir::kMemory);  // what is durable is for the fault file system to say
  const auto disk = std::make_shared<FaultFileSystem>(directory.path() + "/grave", seed);
  const ShardOptions options{.directory = directory.path() + "/data",
                             .generation_bytes = kPowerGeneration};
  Outcome outcome;
  disk->lose_power_at(at);
  if (auto shard = open_rocksdb_shard(options, disk)) {
    outcome.told = run_workload(**shard);
    outcome.operations = disk->operations();
    shard->reset();
  }
  disk->lose_power();
  for (int start = 0; start < 2; ++start) {  // what recovery did must hold as well
    auto shard = open_rocksdb_shard(options, disk);
    if (!shard) FAIL(shard.error().message);
    check_after(**shard, outcome.told);
    CHECK(append(**shard, 20, start) == ErrorCode::kOk);
    if (start == 0) disk->lose_power_at(disk->operations());
    shard->reset();
    disk->lose_power();
  }
  return outcome;
}

// Drops log 1 on the writer's thread, between a group commit and the rollover that follows it.
struct DroppingObserver final : WriteObserver {
  DroppingObserver(StorageShard& target, FaultFileSystem& files, std::uint64_t writes)
      : shard(target), disk(files), writes_left(writes) {}
  void on_written(std::vector<WriteResult> results) override {
    CHECK(shard.drop_log(1));
    disk.lose_power_at(disk.operations() + writes_left);
    recorder.on_written(std::move(results));
  }
  StorageShard& shard;
  FaultFileSystem& disk;
  std::uint64_t writes_left;
  Recorder recorder;
};

}  // namespace

TEST_CASE("a log that is dropped just before a rollover is gone or whole after a power failure") {
  const std::uint64_t seed = andyx::test::printed_seed();
  for (std::uint64_t writes = 0; writes < 12; ++writes) {
    CAPTURE(writes);
    const TempDir directory(TempDir::kMemory);
    const auto disk = std::make_shared<FaultFileSystem>(directory.path() + "/grave", seed + writes);
    const ShardOptions options{.directory = directory.path() + "/data",
                               .generation_bytes = kPowerGeneration};
    const BatchShape fills_generation{.payload_bytes = kPowerGeneration};
    auto shard = open_or_fail(options, disk);
    REQUIRE(append(*shard, 1, 0, fills_generation) == ErrorCode::kOk);
    DroppingObserver observer(*shard, *disk, writes * 4);
    WriteGroup group;
    group.appends.push_back({1, make_batch(1, 1, fills_generation)});
    REQUIRE(shard->submit(std::move(group), observer));
    REQUIRE(observer.recorder.wait(1).front().error == ErrorCode::kOk);
    shard.reset();
    disk->lose_power();
    shard = open_or_fail(options, disk);
    if (shard->log_state(1)) CHECK(read_all(*shard, 1, 0, kPowerGeneration).value_or(0) == 2);
  }
}

TEST_CASE("what a failed sync left behind and a start has taken up outlives a power failure") {
  const TempDir directory(TempDir::kMemory);
  const auto disk =
      std::make_shared<FaultFileSystem>(directory.path() + "/grave", andyx::test::printed_seed());
  const ShardOptions options{.directory = directory.path() + "/data",
                             .generation_bytes = kPowerGeneration};
  {
    auto shard = open_or_fail(options, disk);
    for (Offset offset = 0; offset < 5; ++offset)
      REQUIRE(append(*shard, 1, offset, {.payload_bytes = kPowerPayload}) == ErrorCode::kOk);
    disk->fail_syncs(FileKind::kWal, true);
    CHECK(append(*shard, 1, 5, {.payload_bytes = kPowerPayload}) == ErrorCode::kStorageFailed);
    disk->fail_syncs(FileKind::kWal, false);
  }
  Offset end = 0;
  {
    auto shard = open_or_fail(options, disk);
    end = shard->log_state(1)->end_offset;
    CHECK(end == 6);  // it is in the file
    disk->lose_power_at(disk->operations());
  }
  disk->lose_power();
  auto shard = open_or_fail(options, disk);
  CHECK(shard->log_state(1)->end_offset == end);
  CHECK(read_all(*shard, 1, 0, kPowerPayload) == end);
}

TEST_CASE("power failure at any write loses nothing that was acknowledged") {
  const std::uint64_t seed = andyx::test::printed_seed();
  const std::uint64_t operations = run_and_lose_power(~std::uint64_t{0}, seed).operations;
  REQUIRE(operations > 200);
  const std::uint64_t step = long_tests() ? 1 : std::max<std::uint64_t>(1, operations / 20);
  MESSAGE("writes in the workload: ", operations, ", power lost at every ", step, "th");
  for (std::uint64_t at = seed % step; at < operations; at += step) {
    CAPTURE(at);
    run_and_lose_power(at, seed + at);
  }
}

TEST_CASE("power failure while a large round is synced and the next one is written") {
  constexpr std::size_t kLargePayload = 300'000;
  constexpr std::uint64_t kGroups = 40, kUnderWay = 5;
  const std::uint64_t seed = andyx::test::printed_seed();
  std::mt19937_64 random(seed);
  const auto payload_of = [](LogId log) { return log == 3 ? kPowerPayload : kLargePayload; };
  const auto log_of = [](std::uint64_t group) -> LogId {
    return group % 9 == 8 ? 3 : 1 + group % 2;
  };
  std::vector<SharedBytes> batches;  // made before, so that they come faster than they are synced
  for (std::map<LogId, Offset> ends; batches.size() < kGroups;) {
    const LogId log = log_of(batches.size());
    batches.push_back(make_batch(log, ends[log]++, {.payload_bytes = payload_of(log)}));
  }
  bool direct_io = false;
  SUBCASE("through the page cache") {}
  SUBCASE("past it, but for a round now and then") { direct_io = true; }
  std::uint64_t operations = 1;  // of the first trial, which keeps its power
  for (int trial = 0; trial < (long_tests() ? 1'000 : 25); ++trial) {
    CAPTURE(trial);
    const TempDir directory(TempDir::kMemory);
    const auto disk = std::make_shared<FaultFileSystem>(directory.path() + "/grave", random());
    const ShardOptions options{.directory = directory.path() + "/data",
                               .generation_bytes = 5'000'000,
                               .direct_io = direct_io};
    disk->delay_syncs(FileKind::kWal, 1);
    if (trial > 0) disk->lose_power_at(random() % operations);
    std::map<LogId, Offset> ends, acknowledged;
    Recorder recorder;
    if (auto shard = open_rocksdb_shard(options, disk)) {
      std::vector<std::pair<LogId, Offset>> submitted;
      while (submitted.size() < kGroups) {
        const LogId log = log_of(submitted.size());
        WriteGroup group{.token = submitted.size()};
        group.appends.push_back({log, batches[submitted.size()]});
        if (!(*shard)->submit(std::move(group), recorder)) break;
        submitted.emplace_back(log, ++ends[log]);
        if (direct_io && submitted.size() % 10 == 0) (void)(*shard)->read(1, 0, 3 * kLargePayload);
        if (submitted.size() > kUnderWay) recorder.wait(submitted.size() - kUnderWay);
      }
      for (std::uint64_t token = 0; const WriteResult& result : recorder.wait(submitted.size())) {
        CHECK(result.token == token++);
        const auto [log, end] = submitted[result.token];
        if (result.error == ErrorCode::kOk) acknowledged[log] = end;
      }
      if (trial == 0) operations = disk->operations();
      shard->reset();
    }
    if (trial == 0) CHECK(acknowledged == ends);
    disk->lose_power();
    RecoveryReport report;
    const auto shard = open_or_fail(options, disk, &report);
    CHECK(report.data_loss == "");
    for (const auto& [log, end] : acknowledged) {
      CAPTURE(log);
      const auto found = shard->log_state(log);
      REQUIRE(found);
      CHECK(found->end_offset >= end);
      CHECK(read_all(*shard, log, 0, payload_of(log)) == found->end_offset);
      CHECK(append(*shard, log, found->end_offset, {.payload_bytes = payload_of(log)}) ==
            ErrorCode::kOk);
    }
  }
}

TEST_CASE("power failure while single batches are synced into zeros after RocksDB's write") {
  constexpr Offset kBatches = 40;
  std::mt19937_64 random(andyx::test::printed_seed());
  std::uint64_t first = 0, operations = 1;  // of the appends in the first trial, which keeps power
  for (int trial = 0; trial < (long_tests() ? 1'000 : 25); ++trial) {
    CAPTURE(trial);
    const TempDir directory(TempDir::kMemory);
    const auto disk = std::make_shared<FaultFileSystem>(directory.path() + "/grave", random());
    const ShardOptions options{.directory = directory.path() + "/data"};
    auto shard = open_or_fail(options, disk);
    first = disk->operations();
    if (trial > 0) disk->lose_power_at(first + random() % operations);
    Offset acknowledged = 0;
    while (acknowledged < kBatches &&
           append(*shard, 1, acknowledged, {.payload_bytes = kPowerPayload}) == ErrorCode::kOk)
      ++acknowledged;
    if (trial == 0) {
      REQUIRE(acknowledged == kBatches);
      operations = disk->operations() - first;
    }
    if (!disk->power_lost()) disk->lose_power_at(disk->operations());
    shard.reset();
    disk->lose_power();
    RecoveryReport report;
    shard = open_or_fail(options, disk, &report);
    CHECK(report.data_loss == "");
    const Offset end = shard->log_state(1).value_or(LogState{}).end_offset;
    CHECK(end >= acknowledged);
    CHECK(read_all(*shard, 1, 0, kPowerPayload) == end);
  }
}
