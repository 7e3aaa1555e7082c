#include "server/api/applied_deletions.h"

#include <doctest/doctest.h>

namespace andyx::server {
namespace {

TEST_CASE("erasure waits until a follower has applied the deletions before the request") {
  const Image image{};
  RequiredDeletions required;
  required.add(1, {.version = 5, .replicas = {{3, 100, true}, {4, 0, false}}});
  // Later deletions are not required.
  required.add(1, {.version = 6, .replicas = {{3, 200, true}}});
  AppliedDeletions follower{.version = 5, .replicas = {{3, 100, false}}};
  CHECK(required.missing(follower, image).empty());

  SUBCASE("a deleted topic") { follower.version = 4; }
  SUBCASE("a log that has not been dropped") { follower.closed_logs = 1; }
  SUBCASE("a purge") { follower.replicas[0].start_offset = 99; }
  SUBCASE("a partition without a main") { follower.replicas.push_back({4, 0, false}); }
  CHECK_FALSE(required.missing(follower, image).empty());
}

}  // namespace
}  // namespace andyx::server
