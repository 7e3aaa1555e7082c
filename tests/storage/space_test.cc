// Bytes on the disk: written once, and given back.
#include <doctest/doctest.h>

#include <atomic>
#include <map>
#include <thread>

#include "storage/holes.h"
#include "tests/integration/support/wait_until.h"
#include "tests/storage/support/fault_fs.h"
#include "tests/storage/support/open.h"

using namespace andyx;
using namespace andyx::storage;
using namespace andyx::storage::test;

namespace {

std::uint64_t bytes_on_disk(const std::string& directory) {
  std::map<std::string, std::uint64_t> sizes;  // of each name: a file that is moved is seen twice
  std::error_code gone;                        // files come and go meanwhile
  for (const char* folder : {"/db", "/segments"}) {  // in the order in which files move
    for (const auto& entry : std::filesystem::directory_iterator(directory + folder, gone)) {
      const std::string name = entry.path().filename().string();
      if (!name.ends_with(".sst") && !name.ends_with(".log")) continue;
      const std::uint64_t size = allocated_bytes(entry.path().string(), entry.file_size(gone));
      if (!gone) sizes[name] = size;
    }
  }
  std::uint64_t total = 0;
  for (const auto& [name, size] : sizes) total += size;
  return total;
}

std::uint64_t append_many(StorageShard& shard, LogId logs, Offset from, Offset to,
                          std::size_t payload) {
  std::uint64_t bytes = 0;
  Recorder recorder;
  std::size_t groups = 0;
  for (Offset base = from; base < to; ++base) {
    for (LogId log = 1; log <= logs; ++log) {
      WriteGroup group;
      group.appends.push_back({log, make_batch(log, base, {.payload_bytes = payload})});
      bytes += group.appends.front().batch.size();
      for (;;) {
        WriteGroup copy = group;
        const Status submitted = shard.submit(std::move(copy), recorder);
        if (submitted) break;
        REQUIRE(submitted.error().code == ErrorCode::kOverloaded);
        std::this_thread::yield();
      }
      ++groups;
    }
  }
  for (const WriteResult& result : recorder.wait(groups)) REQUIRE(result.error == ErrorCode::kOk);
  return bytes;
}

// A group commit is stored by log. Small ones keep a dropped log from leaving ranges that are long
// enough for a hole, so that its space returns only if the other logs are copied.
std::uint64_t append_interleaved(StorageShard& shard, LogId logs, Offset end, std::size_t payload) {
  constexpr Offset kStep = 4;
  std::uint64_t bytes = 0;
  for (Offset from = 0; from < end; from += kStep)
    bytes += append_many(shard, logs, from, std::min(from + kStep, end), payload);
  return bytes;
}

}  // namespace

TEST_CASE("each byte of a batch is written once, to the WAL") {
  for (const LogId logs : {LogId{1}, LogId{300}}) {
    CAPTURE(logs);
    const TempDir directory;
    const auto disk = std::make_shared<FaultFileSystem>(directory.path() + "/grave");
    const std::string data = directory.path() + "/data";
    constexpr std::size_t kPayloadBytes = 16'000;
    const Offset rounds = (long_tests() ? 400'000'000 : 60'000'000) / kPayloadBytes / logs;
    std::uint64_t payload = 0;
    {
      auto shard = open_or_fail({.directory = data, .generation_bytes = 8 << 20}, disk);
      payload = append_many(*shard, logs, 0, rounds, kPayloadBytes);
      REQUIRE(shard->close());
    }
    std::uint64_t written = 0;
    // Not the watermark: one sector, written again with each round, which reaches the disk ten
    // times a second at most.
    for (const FileKind kind :
         {FileKind::kWal, FileKind::kTable, FileKind::kManifest, FileKind::kOther}) {
      written += disk->written_bytes(kind);
    }
    const double factor = static_cast<double>(written) / static_cast<double>(payload);
    MESSAGE("bytes written for each byte appended: ", factor);
    CHECK(factor >= 1);
    CHECK(factor < 1.05);
  }
}

TEST_CASE("the space of a dropped log comes back, though it lies between the batches of another") {
  const TempDir directory;
  constexpr std::size_t kGenerationBytes = 1 << 20;
  constexpr std::size_t kPayloadBytes = 8'000;
  constexpr Offset kEnd = 1'000;
  const ShardOptions options{.directory = directory.path(), .generation_bytes = kGenerationBytes};
  {
    auto shard = open_or_fail(options);
    const std::uint64_t bytes = append_interleaved(*shard, 2, kEnd, kPayloadBytes);
    CHECK(bytes_on_disk(directory.path()) > bytes * 9 / 10);
    REQUIRE(shard->drop_log(1));
    const std::uint64_t bound = bytes / 2 * 3 / 2 + 2 * kGenerationBytes;
    REQUIRE(andyx::test::wait_until([&] { return bytes_on_disk(directory.path()) <= bound; },
                                    andyx::test::Millis(60'000)));
    CHECK(read_all(*shard, 2, 0, kPayloadBytes) == kEnd);
    CHECK(append(*shard, 2, kEnd, {.payload_bytes = kPayloadBytes}) == ErrorCode::kOk);
    CHECK(shard->status().copied_bytes > 0);
    CHECK(shard->status().copied_bytes <= bytes / 2 + kGenerationBytes);
    const TempDir copies;
    copy_as_killed(directory.path(), copies.path() + "/copy");
    auto killed =
        open_or_fail({.directory = copies.path() + "/copy", .generation_bytes = kGenerationBytes});
    CHECK(killed->logs() == std::vector<LogId>{2});
    CHECK(read_all(*killed, 2, 0, kPayloadBytes) == kEnd + 1);
  }
  auto shard = open_or_fail(options);
  CHECK(read_all(*shard, 2, 0, kPayloadBytes) == kEnd + 1);
}

TEST_CASE("a dropped or expired log leaves the disk although its generation is far from full") {
  const TempDir directory;
  constexpr std::size_t kPayloadBytes = 8'000;
  auto shard = open_or_fail({.directory = directory.path(), .generation_bytes = 32 << 20});
  const std::uint64_t bytes = append_many(*shard, 1, 0, 1'000, kPayloadBytes);
  REQUIRE(append(*shard, 2, 0, {.payload_bytes = kPayloadBytes}) == ErrorCode::kOk);
  REQUIRE(bytes_on_disk(directory.path()) >= bytes);
  SUBCASE("dropped") { REQUIRE(shard->drop_log(1)); }
  SUBCASE("expired") { REQUIRE(shard->advance_start(1, 1'000)); }
  CHECK(andyx::test::wait_until([&] { return bytes_on_disk(directory.path()) < bytes / 4; },
                                andyx::test::Millis(60'000)));
  CHECK(read_all(*shard, 2, 0, kPayloadBytes) == 1);
}

TEST_CASE("a full disk gives what is dead back without room for copies, and what is not stays") {
  const TempDir directory;
  const auto disk = std::make_shared<FaultFileSystem>(directory.path() + "/grave");
  const std::string data = directory.path() + "/data";
  constexpr std::size_t kPayloadBytes = 30'000;
  constexpr Offset kEnd = 300;
  const ShardOptions options{
      .directory = data, .generation_bytes = 2 << 20, .min_free_bytes = 1'000'000};
  {
    auto shard = open_or_fail(options, disk);
    const std::uint64_t bytes = append_many(*shard, 3, 0, kEnd, kPayloadBytes);
    disk->set_free_bytes(0);
    REQUIRE(andyx::test::wait_until([&] { return shard->status().error == ErrorCode::kDiskFull; },
                                    andyx::test::Millis(60'000)));
    REQUIRE(shard->drop_log(1));
    REQUIRE(shard->advance_start(3, kEnd / 2));
    // Half of it, and of each dead batch of 30 KB what it shares of blocks with its neighbours.
    REQUIRE(andyx::test::wait_until([&] { return bytes_on_disk(data) < bytes * 6 / 10; },
                                    andyx::test::Millis(60'000)));
    CHECK(shard->status().copied_bytes == 0);
    // A hole is counted only after it has been punched.
    CHECK(andyx::test::wait_until([&] { return shard->status().disk_bytes < bytes * 6 / 10; }));
    CHECK(read_all(*shard, 2, 0, kPayloadBytes) == kEnd);
    CHECK(read_all(*shard, 3, kEnd / 2, kPayloadBytes) == kEnd);
    const TempDir copies;
    copy_as_killed(data, copies.path() + "/copy");
    auto killed = open_or_fail({.directory = copies.path() + "/copy"});
    CHECK(read_all(*killed, 2, 0, kPayloadBytes) == kEnd);
    CHECK(read_all(*killed, 3, kEnd / 2, kPayloadBytes) == kEnd);
  }
  auto shard = open_or_fail(options);
  CHECK(read_all(*shard, 2, 0, kPayloadBytes) == kEnd);
  REQUIRE(shard->drop_log(2));
  REQUIRE(shard->drop_log(3));
  REQUIRE(andyx::test::wait_until([&] { return bytes_on_disk(data) < 1'000'000; },
                                  andyx::test::Millis(60'000)));
}

TEST_CASE("advancing the start gives generations back, down to nothing") {
  const TempDir directory;
  constexpr std::size_t kGenerationBytes = 1 << 20;
  auto shard = open_or_fail({.directory = directory.path(), .generation_bytes = kGenerationBytes});
  append_many(*shard, 2, 0, 600, 8'000);
  REQUIRE(shard->advance_start(1, 500));
  REQUIRE(shard->advance_start(2, 500));
  REQUIRE(andyx::test::wait_until(
      [&] { return bytes_on_disk(directory.path()) < 200 * 8'100 * 3 / 2 + 2 * kGenerationBytes; },
      andyx::test::Millis(60'000)));
  CHECK(read_all(*shard, 1, 500, 8'000) == Offset{600});
  REQUIRE(shard->advance_start(1, 600));
  REQUIRE(shard->advance_start(2, 600));
  REQUIRE(andyx::test::wait_until(
      [&] { return bytes_on_disk(directory.path()) < 2 * kGenerationBytes + 500'000; },
      andyx::test::Millis(60'000)));
  CHECK(append(*shard, 1, 600) == ErrorCode::kOk);
  CHECK(read_all(*shard, 1, 600, 20) == Offset{601});
}

TEST_CASE("logs stay readable while their batches are being moved") {
  const TempDir directory;
  auto shard = open_or_fail(
      {.directory = directory.path(), .generation_bytes = 300'000, .sorts_generations = false});
  append_interleaved(*shard, 3, 400, 3'000);
  std::atomic<bool> stop{false};
  std::atomic<int> wrong{0};
  std::thread reader([&] {
    while (!stop) {
      const auto end = read_all(*shard, 2, 0, 3'000);
      if (!end || *end < 400) ++wrong;
      if (!shard->find_time(2, 5'000)) ++wrong;
    }
  });
  REQUIRE(shard->drop_log(1));
  REQUIRE(shard->drop_log(3));
  REQUIRE(andyx::test::wait_until(
      [&] { return bytes_on_disk(directory.path()) < 400 * 3'100 * 3 / 2 + 600'000; },
      andyx::test::Millis(60'000)));
  REQUIRE(shard->truncate(2, 400));
  stop = true;
  reader.join();
  CHECK(wrong == 0);
  CHECK(shard->status().copied_bytes > 0);
  const auto cut = shard->truncate(2, 100);
  REQUIRE(cut);
  CHECK(read_all(*shard, 2, 0, 3'000) == Offset{100});
}

TEST_CASE("space that was slow to come back does not put off what dies next") {
  const TempDir directory(TempDir::kMemory);
  const auto disk = std::make_shared<FaultFileSystem>(directory.path() + "/grave");
  const std::string data = directory.path() + "/data";
  const auto shard = open_or_fail({.directory = data, .generation_bytes = 1'000'000}, disk);
  for (Offset base = 0; base < 4; ++base)  // a generation each
    REQUIRE(append(*shard, 1, base, {.payload_bytes = 1'000'000}) == ErrorCode::kOk);
  REQUIRE(
      andyx::test::wait_until([&] { return files_in(data + "/segments", ".log").size() >= 4; }));
  disk->delay_syncs(FileKind::kWal, 2'500);
  REQUIRE(shard->advance_start(1, 1));
  REQUIRE(andyx::test::wait_until([&] { return bytes_on_disk(data) < 3'500'000; }));
  disk->delay_syncs(FileKind::kWal, 0);
  REQUIRE(shard->advance_start(1, 3));
  CHECK(andyx::test::wait_until([&] { return bytes_on_disk(data) < 1'500'000; }));
}
