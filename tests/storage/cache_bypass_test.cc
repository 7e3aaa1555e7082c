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
    bypass.takes_read({.file = 1, .size = 2 << 20});
    CHECK_FALSE(bypass.takes_round(1 << 20, 4));
  }
  int cached = 0;
  for (int round = 0; round < 100; ++round) cached += bypass.takes_round(1 << 20, 4) ? 0 : 1;
  CHECK(cached == 7);
}

TEST_CASE("what went past the cache is read past it, but not again and again") {
  CacheBypass bypass;
  bypass.wrote(7, 100'000, 200'000);
  bypass.wrote(7, 200'000, 300'000);
  bypass.wrote(7, 500'000, 600'000);
  const auto at = [](std::uint64_t record) {
    return Place{.file = 7, .record = record, .size = 100'000};
  };
  for (const std::uint64_t record : {0, 300'000, 600'000})
    CHECK_FALSE(bypass.takes_read(at(record)));
  CHECK_FALSE(bypass.holds({.file = 8, .record = 100'000, .size = 100'000}));
  CHECK_FALSE(bypass.holds({.file = 7, .record = 100'000, .size = 200}));
  for (const std::uint64_t record : {100'000, 200'000, 500'000, 100'000})
    CHECK(bypass.takes_read(at(record)));
  CHECK_FALSE(bypass.takes_read(at(200'000)));
}

}  // namespace
}  // namespace andyx::storage::test
