// Opening a directory raises it to format 8, which it keeps until a newer one is requested.
#include <doctest/doctest.h>

#include <filesystem>
#include <map>

#include "storage/data_directory.h"
#include "tests/integration/support/wait_until.h"
#include "tests/storage/support/earlier_format.h"
#include "tests/storage/support/open.h"

namespace andyx::storage::test {
namespace {

std::map<std::string, std::string> files_and_contents(const TempDir& directory) {
  std::map<std::string, std::string> contents;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory.path()))
    contents[entry.path()] = entry.is_regular_file() ? read_file(entry.path()) : "";
  return contents;
}

TEST_CASE("a new directory keeps format 8, whatever is written to it") {
  const TempDir directory(TempDir::kMemory);
  CHECK_FALSE(stored_format(directory.path()));
  CHECK(files_and_contents(directory).empty());
  const auto shard = open_or_fail({.directory = directory.path(), .min_free_bytes = 1});
  CHECK(shard->status().index_on_disk);
  REQUIRE(append(*shard, 1, 0) == ErrorCode::kOk);
  CHECK(stored_format(directory.path()) == 8);
}

TEST_CASE("opening raises every older format to 8, and rewrites no batch") {
  constexpr Offset kEnd = 30;
  for (int version = kOldestFormatVersion; version < kOldestWrittenFormatVersion; ++version) {
    CAPTURE(version);
    const TempDir directory(TempDir::kMemory);
    ShardOptions options{.directory = directory.path(),
                         .generation_bytes = 200'000,
                         .min_free_bytes = 1,
                         .sorts_generations = false};
    auto shard = open_or_fail(options);
    for (Offset offset = 0; offset < kEnd; ++offset)
      for (LogId log = 1; log <= 10; ++log)
        REQUIRE(append(*shard, log, offset, {.payload_bytes = 2'000}) == ErrorCode::kOk);
    shard.reset();
    lower_format(directory.path(), version);
    const auto before = files_and_contents(directory);
    CHECK(stored_format(directory.path()) == version);
    CHECK(check_format(directory.path()));
    CHECK((files_and_contents(directory) == before));

    options.sorts_generations = true;
    shard = open_or_fail(options);
    CHECK(stored_format(directory.path()) == 8);
    CHECK(read_file(files::copy_path(directory.path() + "/FORMAT")) ==
          read_file(directory.path() + "/FORMAT"));
    CHECK(shard->status().index_on_disk);
    wait_until_sorted(*shard);
    CHECK(shard->status().sorted_bytes == 0);
    CHECK(shard->status().copied_bytes == 0);
    CHECK(read_all(*shard, 7, 0, 2'000) == kEnd);
  }
}

TEST_CASE("a directory whose format is rejected is not changed, not even repaired") {
  const TempDir directory(TempDir::kMemory);
  const ShardOptions options{.directory = directory.path(), .min_free_bytes = 1};
  open_or_fail(options).reset();
  const std::string file = directory.path() + "/FORMAT";
  for (const int version : {kOldestFormatVersion - 1, kFormatVersion + 1}) {
    for (const std::string& missing : {file, files::copy_path(file)}) {
      write_format_file(directory.path(), version);
      std::filesystem::remove(missing);
      std::filesystem::remove(directory.path() + "/LOCK");
      const auto before = files_and_contents(directory);
      const auto shard = open_rocksdb_shard(options);
      REQUIRE_FALSE(shard);
      CHECK(shard.error().code == ErrorCode::kDataDirVersion);
      CHECK_FALSE(shard.error().specific_remedy.empty());
      CHECK((files_and_contents(directory) == before));
    }
  }
}

TEST_CASE("an idle directory gets a requested format without a write, and keeps it") {
  const TempDir directory(TempDir::kMemory);
  const ShardOptions options{.directory = directory.path(), .min_free_bytes = 1};
  auto shard = open_or_fail(options);
  shard->upgrade_format(Format::kNewest);
  CHECK(andyx::test::wait_until([&] { return stored_format(directory.path()) == kFormatVersion; }));
  shard.reset();
  shard = open_or_fail(options);
  REQUIRE(append(*shard, 1, 0) == ErrorCode::kOk);
  CHECK(stored_format(directory.path()) == kFormatVersion);
}

TEST_CASE("batches that the reclaimer moves keep their producer times in the index") {
  const TempDir directory(TempDir::kMemory);
  const ShardOptions options{.directory = directory.path(), .min_free_bytes = 1};
  for (Offset offset = 0; offset < 12; ++offset) {  // small generations, which are merged
    const auto shard =
        open_or_fail({.directory = directory.path(), .min_free_bytes = 1, .reclaims_space = false});
    REQUIRE(append(*shard, 1, offset) == ErrorCode::kOk);
  }
  const auto shard = open_or_fail(options);
  REQUIRE(andyx::test::wait_until([&] { return shard->status().copied_bytes > 0; }));
  const auto stretches = shard->producer_times(1, 0, kNoOffset);
  REQUIRE(stretches);
  CHECK(std::ranges::min(*stretches, {}, &TimedStretch::max_time_us).max_time_us == 1);
}

}  // namespace
}  // namespace andyx::storage::test
