#include "server/core/partition/dedup_memory.h"

#include <doctest/doctest.h>

#include "protocol/base/limits.h"

namespace andyx::server::dedup_memory_test {
namespace {

constexpr std::size_t kOwn = limits::kGuaranteedDedupIds;

TEST_CASE("the smallest node remembers 1,000 ids per second for ten minutes") {
  DedupMemory pool(DedupMemory::ids_for(128 * limits::kMiB));
  DedupMemory::Share share;
  CHECK(share.resize(pool, "a", 600'000) == 600'000);
  CHECK(DedupMemory::ids_for(16'000'000'000) == 12'500'000);
}

TEST_CASE("tenants get equal parts of a full pool, however many partitions they have") {
  DedupMemory pool(1'000);
  DedupMemory::Share first, second;
  CHECK(first.resize(pool, "a", kOwn + 5'000) == kOwn + 1'000);
  CHECK(second.resize(pool, "a", kOwn + 5'000) == kOwn + 500);
  {
    DedupMemory::Share other;
    CHECK(other.resize(pool, "b", 7) == 7);
    CHECK(other.is_empty());
    CHECK(other.resize(pool, "b", kOwn + 5'000) == kOwn + 500);
    CHECK(first.resize(pool, "a", kOwn + 5'000) == kOwn + 250);
    CHECK(second.resize(pool, "a", kOwn + 5'000) == kOwn + 250);
  }
  CHECK(first.resize(pool, "a", kOwn + 5'000) == kOwn + 750);
  CHECK(second.resize(pool, "a", kOwn) == kOwn);
  CHECK(first.resize(pool, "a", kOwn + 5'000) == kOwn + 1'000);
}

}  // namespace
}  // namespace andyx::server::dedup_memory_test
