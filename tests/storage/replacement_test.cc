// StorageShard::replace: its contract, power failures, rebuilt rows, and the space that it frees.
#include <doctest/doctest.h>

#include <atomic>
#include <future>
#include <random>
#include <thread>
#include <vector>

#include "protocol/base/limits.h"
#include "tests/integration/support/wait_until.h"
#include "tests/seed.h"
#include "tests/storage/files/support/damage.h"
#include "tests/storage/support/fault_fs.h"
#include "tests/storage/support/memory_shard.h"
#include "tests/storage/support/open.h"
#include "tests/storage/support/watermark_hook.h"

using namespace andyx;
using namespace andyx::storage;
using namespace andyx::storage::test;

namespace {

// The payload size of each offset of a log, which identifies the version of its batch.
using Versions = std::vector<std::size_t>;

const std::atomic<bool> never_cancelled{false};

// Replaces [from, to) of log 1 with batches of `count` offsets, and stores `from` under "last".
ErrorCode replace_range(StorageShard& shard, Offset from, Offset to, std::size_t payload_bytes,
                        Offset count = 1'000) {
  Replacement replacement{.log = 1,
                          .puts = {{Table::kMeta, "last", std::to_string(payload_bytes)}}};
  for (Offset base = from; base < to; base += count) {
    replacement.batches.push_back(
        make_batch(1, base,
                   {.count = static_cast<std::uint32_t>(std::min(count, to - base)),
                    .payload_bytes = payload_bytes}));
  }
  Status replaced;
  REQUIRE(andyx::test::wait_until([&] {
    replaced = shard.replace(replacement, never_cancelled);
    return replaced || replaced.error().code != ErrorCode::kOverloaded;
  }));
  return replaced ? ErrorCode::kOk : replaced.error().code;
}

// Reads log 1 from its start. Returns nothing if a read fails or a batch is out of place.
Versions read_versions(StorageShard& shard, std::uint64_t* bytes = nullptr) {
  Versions versions;
  Offset next = shard.log_state(1).value_or(LogState{}).start_offset;
  for (;;) {
    const auto batches = shard.read(1, next, 20'000);
    if (!batches && batches.error().code == ErrorCode::kOverloaded) continue;
    if (!batches) return {};
    if (batches->empty()) return versions;
    for (const SharedBytes& stored : *batches) {
      const auto reader = batch::BatchReader::open(stored.span());
      batch::Record record;
      if (!reader || !reader->read(0, record) || record.offset > next ||
          !is_expected(1, stored, record.payload.size()))
        return {};
      versions.insert(versions.end(), reader->header().end_offset() - next, record.payload.size());
      next = reader->header().end_offset();
      if (bytes != nullptr) *bytes += stored.size();
    }
  }
}

// Appends to two logs and replaces random ranges of the first, until a call fails.
struct Workload {
  static constexpr Offset kUnit = 4;  // every batch boundary that it uses is a multiple of this

  void run(StorageShard& shard, std::uint64_t seed, int steps) {
    std::mt19937_64 random(seed);
    for (int step = 0; step < steps; ++step) {
      const Offset end = confirmed.size();
      attempted = confirmed;
      if (step < 4 || random() % 2 == 0) {
        attempted.resize(end + kUnit, 300);
        if (append(shard, 1, end, {.count = kUnit, .payload_bytes = 300}) != ErrorCode::kOk) return;
        confirmed = attempted;
        if (append(shard, 2, end, {.count = kUnit, .payload_bytes = 300}) != ErrorCode::kOk) return;
        continue;
      }
      const Offset from = random() % (end / kUnit) * kUnit;
      const Offset to = std::min(end, from + (1 + random() % 12) * kUnit);
      attempted_put = 40 + static_cast<std::size_t>(step);
      std::fill_n(&attempted[from], to - from, attempted_put);
      if (replace_range(shard, from, to, attempted_put, random() % 2 == 0 ? kUnit : 2) !=
          ErrorCode::kOk)
        return;
      confirmed = attempted;
      confirmed_put = attempted_put;
    }
  }

  // The last call has taken effect entirely or not at all.
  void check(StorageShard& shard) const {
    std::uint64_t bytes = 0;
    const Versions found = read_versions(shard, &bytes);
    REQUIRE((found == confirmed || found == attempted));
    CHECK(shard.get(Table::kMeta, "last").value().value_or("0") ==
          std::to_string(found == confirmed ? confirmed_put : attempted_put));
    CHECK(shard.lost().empty());
    if (found.empty()) return;
    CHECK(shard.bytes_below(1, found.size()) == bytes);
    CHECK(shard.log_state(1)->bytes == bytes);
    if (const auto other = shard.log_state(2))
      CHECK(read_all(shard, 2, 0, 300) == other->end_offset);
  }

  Versions confirmed, attempted;
  std::size_t confirmed_put = 0, attempted_put = 0;
};

std::unique_ptr<StorageShard> shard_of_subcase(const TempDir& directory) {
  std::unique_ptr<StorageShard> shard;
  SUBCASE("memory") { shard = open_memory_shard({}); }
  SUBCASE("one generation") { shard = open_or_fail({.directory = directory.path()}); }
  SUBCASE("small generations") {
    shard = open_or_fail({.directory = directory.path(), .generation_bytes = 30'000});
  }
  return shard;
}

}  // namespace

TEST_CASE("a replacement must cover whole batches of the log") {
  const TempDir directory(TempDir::kMemory);
  const auto shard = shard_of_subcase(directory);
  for (Offset base = 0; base < 40; base += 4)
    REQUIRE(append(*shard, 1, base, {.count = 4, .payload_bytes = 2'000}) == ErrorCode::kOk);
  CHECK(replace_range(*shard, 2, 8, 50) == ErrorCode::kBadArgument);
  CHECK(replace_range(*shard, 4, 10, 50) == ErrorCode::kBadArgument);
  CHECK(replace_range(*shard, 36, 44, 50) == ErrorCode::kOffsetOutOfRange);
  const std::atomic<bool> cancelled{true};
  CHECK(shard->replace({1, {make_batch(1, 0, {.count = 4})}}, cancelled).error().code ==
        ErrorCode::kShuttingDown);
  CHECK(read_versions(*shard) == Versions(40, 2'000));

  REQUIRE(shard->advance_start(1, 6));
  CHECK(replace_range(*shard, 0, 4, 50) == ErrorCode::kOffsetOutOfRange);
  CHECK(replace_range(*shard, 4, 40, 50) == ErrorCode::kOk);
  CHECK(read_versions(*shard) == Versions(34, 50));
  REQUIRE(append(*shard, 1, 40, {.payload_bytes = 50}) == ErrorCode::kOk);
  CHECK(read_versions(*shard) == Versions(35, 50));
  REQUIRE(shard->truncate(1, 40));
  CHECK(read_versions(*shard) == Versions(34, 50));
}

TEST_CASE("readers see old or new batches while they are replaced, and nothing counts as lost") {
  const TempDir directory(TempDir::kMemory);
  const auto shard = shard_of_subcase(directory);
  const std::uint64_t seed = andyx::test::printed_seed();
  std::atomic<bool> done{false};
  std::atomic<int> failed_reads{0};
  std::thread reader([&] {
    while (!done) {
      const Offset end = shard->log_state(1).value_or(LogState{}).end_offset;
      if (read_versions(*shard).size() < end) ++failed_reads;
    }
  });
  Workload workload;
  workload.run(*shard, seed, 200);
  done = true;
  reader.join();
  CHECK(failed_reads == 0);
  CHECK(workload.confirmed == workload.attempted);
  workload.check(*shard);
}

TEST_CASE("a read during the write of a replacement returns no overlapping batches") {
  const TempDir directory(TempDir::kMemory);
  const auto disk = std::make_shared<WatermarkHook>();
  const ShardOptions options{.directory = directory.path(), .reclaims_space = false};
  REQUIRE(append(*open_or_fail(options), 1, 0, {.count = 4}) == ErrorCode::kOk);
  const auto shard = open_or_fail(options, disk);  // the next batch is in another generation
  REQUIRE(append(*shard, 1, 4, {.count = 4}) == ErrorCode::kOk);
  REQUIRE(shard->read(1, 0, 20'000).value().size() == 2);

  std::future<Result<batch::Runs>> reading;
  disk->at_next_write([&] {  // The read may wait for the write, so it needs another thread.
    reading = std::async(std::launch::async, [&] { return shard->read(1, 0, 20'000); });
    reading.wait_for(std::chrono::milliseconds(200));
  });
  REQUIRE(replace_range(*shard, 0, 8, 50) == ErrorCode::kOk);
  REQUIRE(reading.valid());
  const auto batches = reading.get();
  REQUIRE(batches);
  Offset next = 0;
  for (const SharedBytes& stored : *batches) {
    const batch::Header header = batch::read_header(stored.span()).value();
    CHECK(header.base_offset == next);
    next = header.end_offset();
  }
  CHECK(next >= 4);
}

TEST_CASE("a generation with replaced batches is rolled over once earlier flushes have ended") {
  const TempDir directory(TempDir::kMemory);
  const auto disk = std::make_shared<FaultFileSystem>(directory.path() + "/grave");
  const auto shard =
      open_or_fail({.directory = directory.path() + "/data", .generation_bytes = 4 << 20}, disk);
  disk->hang_syncs(FileKind::kTable);
  const auto open = shard->status().generation + limits::kMaxUnflushedGenerations - 1;
  for (Offset base = 0; shard->status().generation < open; ++base)
    REQUIRE(append(*shard, 2, base, {.payload_bytes = 300'000}) == ErrorCode::kOk);
  for (Offset base = 0; base < 3; ++base)
    REQUIRE(append(*shard, 1, base, {.payload_bytes = 200'000}) == ErrorCode::kOk);
  // After more than half a generation, the next replacement waits for a pass of the reclaimer.
  CHECK(replace_range(*shard, 0, 3, 750'000, 1) == ErrorCode::kOk);
  CHECK(replace_range(*shard, 3, 4, 50) == ErrorCode::kOffsetOutOfRange);
  CHECK(shard->status().generation == open);
  disk->release();
  CHECK(andyx::test::wait_until([&] { return shard->status().generation > open; }));
}

TEST_CASE("a power failure at any write of a compaction leaves the old batches or the new ones") {
  const std::uint64_t seed = andyx::test::printed_seed();
  const auto run_until = [seed](std::uint64_t failing_operation) {
    const TempDir directory(TempDir::kMemory);
    const auto disk =
        std::make_shared<FaultFileSystem>(directory.path() + "/grave", seed + failing_operation);
    const ShardOptions options{.directory = directory.path() + "/data", .generation_bytes = 30'000};
    Workload workload;
    disk->lose_power_at(failing_operation);
    if (auto shard = open_rocksdb_shard(options, disk)) workload.run(**shard, seed, 80);
    const std::uint64_t operations = disk->operations();
    for (int start = 0; start < 2; ++start) {  // what the recovery wrote must hold as well
      disk->lose_power();
      const auto shard = open_or_fail(options, disk);
      workload.check(*shard);
      disk->lose_power_at(disk->operations());
    }
    return operations;
  };
  const std::uint64_t operations = run_until(~std::uint64_t{0});
  REQUIRE(operations > 200);
  const std::uint64_t step = long_tests() ? 1 : operations / 15;
  for (std::uint64_t at = seed % step; at < operations; at += step) {
    CAPTURE(at);
    run_until(at);
  }
}

TEST_CASE("replaced batches do not come back if the index is rebuilt from the batches") {
  const TempDir directory(TempDir::kMemory);
  const std::uint64_t seed = andyx::test::printed_seed();
  ShardOptions options{
      .directory = directory.path(), .generation_bytes = 30'000, .reclaims_space = false};
  Workload workload;
  workload.run(*open_or_fail(options), seed, 120);
  for (const std::string& path : files_in(directory.path(), "")) {
    if (path.contains("/MANIFEST-")) files::test::do_damage(path, files::test::Damage::kBit);
  }
  REQUIRE(open_error(options) == ErrorCode::kCorrupt);
  options.accept_data_loss = true;
  for (int start = 0; start < 2; ++start) {
    const auto shard = open_or_fail(options);
    CHECK(read_versions(*shard) == workload.confirmed);
    CHECK(shard->lost().empty());
  }
}

TEST_CASE("rewriting a log takes at most two generations of extra space, beside another log") {
  constexpr std::size_t kGenerationBytes = 2 << 20, kPayloadBytes = 200'000;
  constexpr Offset kEnd = 60;
  const TempDir directory;
  ShardOptions options{
      .directory = directory.path(), .fsync = false, .generation_bytes = kGenerationBytes};
  auto shard = open_or_fail(options);
  for (Offset base = 0; base < kEnd; ++base) {
    for (const LogId log : {1, 2})
      REQUIRE(append(*shard, log, base, {.payload_bytes = kPayloadBytes}) == ErrorCode::kOk);
  }
  shard.reset();
  shard = open_or_fail(options);
  const std::uint64_t before = shard->status().disk_bytes;
  std::uint64_t peak = 0;
  for (Offset base = 0; base < kEnd; ++base) {
    REQUIRE(replace_range(*shard, base, base + 1, kPayloadBytes - 1) == ErrorCode::kOk);
    peak = std::max(peak, shard->status().disk_bytes);
  }
  CHECK(peak <= before + 2 * kGenerationBytes);
  CHECK(shard->status().copied_bytes < before / 2);
  shard.reset();

  // A rebuilt index does not take the freed space for corruption.
  for (const std::string& path : files_in(directory.path(), "")) {
    if (path.contains("/MANIFEST-")) files::test::do_damage(path, files::test::Damage::kBit);
  }
  options.accept_data_loss = true;
  shard = open_or_fail(options);
  CHECK(shard->lost().empty());
  CHECK(read_versions(*shard) == Versions(kEnd, kPayloadBytes - 1));
}
