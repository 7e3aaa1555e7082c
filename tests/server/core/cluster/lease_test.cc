#include "server/core/cluster/lease.h"

#include <doctest/doctest.h>

#include "server/core/cluster/metadata_progress.h"

namespace andyx::server::test::lease_test {

TEST_CASE("a heartbeat extends the lease only after its metadata has been applied") {
  Lease lease;
  lease.extend(10, 1'500);
  lease.extend(12, 2'100);
  lease.extend(12, 1'800);  // a late response
  CHECK(lease.end_ms(9) == 0);
  CHECK(lease.end_ms(11) == 1'500);
  CHECK(lease.end_ms(12) == 2'100);
  CHECK(lease.end_ms(13) == 2'100);
  for (Position tail = 13; tail < 1'000; ++tail) lease.extend(tail, tail * 300);
  CHECK(lease.end_ms(12) <= 2'100);
  CHECK(lease.end_ms(998) == 998 * 300);
}

TEST_CASE("a node is stalled only while it applies none of the controller's newer metadata") {
  MetadataProgress progress(5'000);
  std::uint64_t now_ms = 0;
  const auto stalls_within = [&](std::uint64_t duration_ms, Position tail) {
    for (const std::uint64_t end_ms = now_ms + duration_ms; now_ms < end_ms; now_ms += 300)
      progress.controller_has(tail, now_ms);
    return progress.stalled();
  };
  progress.applied(10);
  CHECK_FALSE(stalls_within(60'000, 10));

  SUBCASE("a hung disk") {
    CHECK(stalls_within(6'000, 12));
    progress.applied(10);
    CHECK(progress.stalled());
    progress.applied(11);
    CHECK_FALSE(progress.stalled());
  }
  SUBCASE("the metadata lags long before it is stalled") {
    CHECK_FALSE(stalls_within(900, 12));
    CHECK_FALSE(progress.lags());
    CHECK_FALSE(stalls_within(900, 12));
    CHECK(progress.lags());
    progress.applied(11);
    CHECK_FALSE(progress.lags());
  }
  SUBCASE("a slow disk that never catches up") {
    for (Position position = 11; position < 20; ++position) {
      CHECK_FALSE(stalls_within(4'000, position + 5));
      progress.applied(position);
    }
  }
  SUBCASE("a time without a controller") {
    CHECK_FALSE(stalls_within(4'000, 11));
    now_ms += 60'000;
    CHECK_FALSE(stalls_within(4'000, 11));
  }
}

}  // namespace andyx::server::test::lease_test
