#include "server/core/partition/dedup_memory.h"

#include <doctest/doctest.h>

#include <deque>
#include <vector>

#include "protocol/base/limits.h"

namespace andyx::server::dedup_memory_test {
namespace {

constexpr std::size_t kOwn = limits::kBaseDedupIds;

TEST_CASE("the smallest node remembers 1,000 ids per second for ten minutes") {
  DedupMemory pool(DedupMemory::limits_for(128 * limits::kMiB));
  DedupMemory::Share share;
  CHECK(share.resize(pool, "a", 600'000) == 600'000);
  CHECK(DedupMemory::limits_for(16'000'000'000).extra_ids == 12'500'000);
}

TEST_CASE("tenants get equal parts of a full pool, however many partitions they have") {
  DedupMemory pool({.all_ids = 10 * kOwn, .extra_ids = 1'000});
  DedupMemory::Share first, second;
  CHECK(first.resize(pool, "a", kOwn + 5'000) == kOwn + 1'000);
  CHECK(second.resize(pool, "a", kOwn + 5'000) == kOwn + 500);
  {
    DedupMemory::Share other;
    CHECK(other.resize(pool, "b", 7) == 7);
    CHECK(other.resize(pool, "b", kOwn + 5'000) == kOwn + 500);
    CHECK(first.resize(pool, "a", kOwn + 5'000) == kOwn + 250);
    CHECK(second.resize(pool, "a", kOwn + 5'000) == kOwn + 250);
  }
  CHECK(first.resize(pool, "a", kOwn + 5'000) == kOwn + 750);
  CHECK(second.resize(pool, "a", kOwn) == kOwn);
  CHECK(first.resize(pool, "a", kOwn + 5'000) == kOwn + 1'000);
}

TEST_CASE("the ids of many partitions can take the memory limit, but not more") {
  constexpr std::size_t kLimitBytes = 800'000'000, kFitting = 100;
  DedupMemory pool(DedupMemory::limits_for(kLimitBytes));
  std::deque<DedupMemory::Share> shares(2'000);
  std::vector<std::size_t> kept(shares.size(), kOwn);
  for (std::size_t i = 0; i < kFitting; ++i) CHECK(shares[i].resize(pool, "a", kOwn) == kOwn);
  CHECK(pool.excess_bytes() == kLimitBytes / 16 * 15);
  std::size_t total = 0;
  for (int round = 0; round < 2; ++round) {
    total = 0;
    for (std::size_t i = 0; i < shares.size(); ++i)
      total += kept[i] = shares[i].resize(pool, "a", kept[i]);
  }
  CHECK(total == kFitting * kOwn);
  shares.clear();
  CHECK(pool.excess_bytes() == 0);
}

TEST_CASE("a tenant within its part keeps the ids of a busy partition among quiet ones") {
  DedupMemory pool({.all_ids = 1'000, .extra_ids = 0});
  DedupMemory::Share greedy, busy;
  std::deque<DedupMemory::Share> quiet(100);
  CHECK(greedy.resize(pool, "a", 5'000) == 1'000);
  for (DedupMemory::Share& share : quiet) CHECK(share.resize(pool, "b", 1) == 1);
  CHECK(busy.resize(pool, "b", 450) == 400);
  CHECK(greedy.resize(pool, "a", 5'000) == 500);
  CHECK(busy.resize(pool, "b", 0) == 0);
  CHECK(busy.is_empty());
}

TEST_CASE("extra ids for which the node has no memory remain available to other partitions") {
  DedupMemory pool({.all_ids = kOwn + 1'000, .extra_ids = 1'000});
  DedupMemory::Share first, second;
  CHECK(first.resize(pool, "a", 900) == 900);
  CHECK(second.resize(pool, "a", kOwn + 1'000) == kOwn + 100);
  CHECK(second.resize(pool, "a", 0) == 0);
  CHECK(first.resize(pool, "a", kOwn + 1'000) == kOwn + 1'000);
}

}  // namespace
}  // namespace andyx::server::dedup_memory_test
