// Opening shards in tests, and copying their directories as kill -9 would leave them.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <random>
#include <string>

#include "storage/rocksdb_shard.h"
#include "tests/integration/support/wait_until.h"
#include "tests/storage/files/support/live_copy.h"
#include "tests/storage/support/test_batches.h"

namespace andyx::storage::test {

inline std::unique_ptr<StorageShard> open_or_fail(const ShardOptions& options,
                                                  std::shared_ptr<rocksdb::FileSystem> fs = nullptr,
                                                  RecoveryReport* report = nullptr) {
  auto shard = open_rocksdb_shard(options, std::move(fs), report);
  if (!shard) FAIL(shard.error().message);
  return std::move(*shard);
}

inline void wait_until_sorted(StorageShard& shard) {
  REQUIRE(andyx::test::wait_until([&] { return shard.status().unsorted_generations == 0; },
                                  andyx::test::Millis(60'000)));
}

// Runs an erasure pass to its end.
inline ErasureStatus erase_now(StorageShard& shard) {
  const std::uint64_t pass = shard.start_erasure();
  REQUIRE(andyx::test::wait_until([&] { return shard.status().erasure.ended_passes >= pass; },
                                  andyx::test::Millis(60'000)));
  return shard.status().erasure;
}

inline ErrorCode open_error(const ShardOptions& options) {
  auto shard = open_rocksdb_shard(options);
  if (shard) return ErrorCode::kOk;
  INFO(shard.error().message);
  CHECK(shard.error().message.size() > 20);
  return shard.error().code;
}

inline bool any_file_contains(const std::string& directory, const std::string& text) {
  return std::ranges::any_of(files_in(directory, ""), [&](const std::string& path) {
    return !path.ends_with("LOCK") && read_file(path).contains(text);
  });
}

inline void copy_as_killed(const std::string& from, const std::string& to) {
  if (!files::test::copy_live({{from, to}})) FAIL("the files of " << from << " never stood still");
}

// Long forms of slow tests run with ANDYX_TEST_LONG set.
inline bool long_tests() { return std::getenv("ANDYX_TEST_LONG") != nullptr; }

}  // namespace andyx::storage::test
