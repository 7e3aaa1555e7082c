// A directory keeps format 4, which version 0.2.0 can open, until it must or may change.
#include <doctest/doctest.h>

#include <fstream>

#include "tests/integration/support/wait_until.h"
#include "tests/storage/support/open.h"

namespace andyx::storage::test {
namespace {

std::string format_line_of(const TempDir& directory) {
  std::ifstream file(directory.path() + "/FORMAT");
  std::string line;
  std::getline(file, line);
  return line;
}

TEST_CASE("the format rises with the first write that needs it, and the index then has times") {
  const TempDir directory(TempDir::kMemory);
  const ShardOptions options{
      .directory = directory.path(), .min_free_bytes = 1, .reclaims_space = false};
  auto shard = open_unmigrated(options);
  REQUIRE(append(*shard, 1, 0) == ErrorCode::kOk);
  shard.reset();
  shard = open_unmigrated(options);
  CHECK(format_line_of(directory) == "andyx storage format 4");

  SUBCASE("on request") {
    shard->upgrade_format(Format::kKafkaBatches);
    REQUIRE(append(*shard, 1, 1) == ErrorCode::kOk);
  }
  SUBCASE("for a batch that older versions cannot read") {
    batch::BatchBuilder builder;
    REQUIRE(builder.add({.payload = batch::kNull, .time_us = 1}));
    SharedBytes bytes = builder.build({});
    batch::patch_server_fields(bytes.mutable_data(), 1, 1, 1'000);
    REQUIRE(write(*shard, {.appends = {{1, bytes}}}) == ErrorCode::kOk);
  }
  CHECK(format_line_of(directory) == "andyx storage format 5");

  const TempDir killed(TempDir::kMemory);
  copy_as_killed(directory.path(), killed.path());
  shard.reset();
  for (const TempDir* each : {&directory, &killed}) {
    const auto stretches = open_unmigrated({.directory = each->path(), .reclaims_space = false})
                               ->producer_times(1, 0, kNoOffset);
    REQUIRE(stretches);
    REQUIRE(stretches->size() == 2);
    CHECK(stretches->front().max_time_us == kUnknownMaxTime);
    CHECK(stretches->back().max_time_us == 1);
    CHECK(format_line_of(*each) == "andyx storage format 5");
  }
}

TEST_CASE("an idle directory gets a requested format without a write") {
  const TempDir directory(TempDir::kMemory);
  const auto shard = open_unmigrated({.directory = directory.path(), .min_free_bytes = 1});
  shard->upgrade_format(Format::kNewest);
  const std::string newest = std::to_string(std::to_underlying(Format::kNewest));
  CHECK(andyx::test::wait_until(
      [&] { return format_line_of(directory) == "andyx storage format " + newest; }));
}

TEST_CASE("batches that the reclaimer moves keep their producer times in the index") {
  const TempDir directory(TempDir::kMemory);
  const ShardOptions options{.directory = directory.path(), .min_free_bytes = 1};
  for (Offset offset = 0; offset < 12; ++offset) {  // small generations, which are merged
    const auto shard = open_unmigrated(
        {.directory = directory.path(), .min_free_bytes = 1, .reclaims_space = false});
    REQUIRE(append(*shard, 1, offset) == ErrorCode::kOk);
  }
  const auto shard = open_unmigrated(options);
  REQUIRE(andyx::test::wait_until([&] { return shard->status().copied_bytes > 0; }));
  const auto stretches = shard->producer_times(1, 0, kNoOffset);
  REQUIRE(stretches);
  CHECK(std::ranges::min(*stretches, {}, &TimedStretch::max_time_us).max_time_us == 1);
}

}  // namespace
}  // namespace andyx::storage::test
