#include "storage/cache_bypass.h"

#include <doctest/doctest.h>

namespace andyx::storage::test {
namespace {

TEST_CASE("only large rounds of large batches go past the cache") {
  CacheBypass bypass;
  CHECK(bypass.takes_round(1'000'000, 16));
  CHECK_FALSE(bypass.takes_round(100'000, 1));
  CHECK_FALSE(bypass.takes_round(1'000'000, 1'000));
}

TEST_CASE("rounds go through the cache while a reader follows in storage, and not for long after") {
  CacheBypass bypass;
  for (int round = 0; round < 100; ++round) {
    bypass.followed(2 << 20);
    CHECK_FALSE(bypass.takes_round(1 << 20, 4));
  }
  int cached = 0;
  for (int round = 0; round < 100; ++round) cached += bypass.takes_round(1 << 20, 4) ? 0 : 1;
  CHECK(cached == 7);
}

TEST_CASE("a file is read past the cache, but not again and again from a slow disk") {
  CHECK_FALSE(is_worth_caching(1'000'000, 1'100'000, 11'000));
  CHECK(is_worth_caching(1'000'000, 2'000'000, 20'000));
  CHECK_FALSE(is_worth_caching(1'000'000, 2'000'000, 2'000));
}

}  // namespace
}  // namespace andyx::storage::test
