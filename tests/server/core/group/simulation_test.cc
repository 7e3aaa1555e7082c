#include "tests/server/core/group/simulation.h"

#include <doctest/doctest.h>

namespace andyx::server::group_test {
namespace {

TEST_CASE("groups keep their owners and offsets through crashes and failovers") {
  SimulationResult sum;
  constexpr std::uint64_t kSeeds = 40;
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    CAPTURE(seed);
    const SimulationResult result = simulate_group(seed);
    REQUIRE(result.violation == "");  // NOLINT(readability-container-size-empty): shows the text
    sum.commits += result.commits;
    sum.fetches += result.fetches;
    sum.failovers += result.failovers;
    sum.trims += result.trims;
    sum.generations += result.generations;
  }
  // The checks mean little unless all of this happens often.
  for (const std::uint64_t count :
       {sum.commits, sum.fetches, sum.failovers, sum.trims, sum.generations})
    CHECK(count > 5 * kSeeds);
}

}  // namespace
}  // namespace andyx::server::group_test
