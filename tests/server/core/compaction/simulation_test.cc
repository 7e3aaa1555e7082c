#include "tests/server/core/compaction/simulation.h"

#include <doctest/doctest.h>

#include <cstdlib>

#include "protocol/base/injected_fault.h"
#include "tests/seed.h"

namespace andyx::server::compaction_test {
namespace {

TEST_CASE("every copy folds to the same keys and values through crashes, absences and repairs") {
  const char* const given = std::getenv("ANDYX_SIM_SEEDS");
  const std::uint64_t seeds = given != nullptr ? std::strtoull(given, nullptr, 10) : 40;
  std::map<std::string, std::uint64_t> events;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    CAPTURE(seed);
    const SimulationResult result = simulate_compaction(seed);
    CAPTURE(result.detail);
    CHECK(result.violation == "");  // NOLINT(readability-container-size-empty): shows the text
    for (const auto& [name, count] : result.events) events[name] += count;
  }
  // The checks mean little unless all of this happens.
  for (const std::string name :
       {"crashes during a pass", "expiries", "passes with several rounds", "postponed repairs",
        "reads that begin inside a gap", "repairs from a less compacted copy", "resets",
        "stale replicas next to new ones", "unclean elections"}) {
    CAPTURE(name);
    CHECK(events[name] > seeds / 8);
  }
}

#ifdef ANDYX_INJECTED_FAULTS
// Returns the first seed with this violation, or 0. For this to succeed with any base seed, a fault
// must show in at least one run in twenty.
std::uint64_t finding_seed(InjectedFault fault, const std::string& violation) {
  static const std::uint64_t base = andyx::test::printed_seed();
  injected_fault = fault;
  std::uint64_t found = 0;
  for (std::uint64_t seed = base + 1; seed <= base + 300 && found == 0; ++seed)
    found = simulate_compaction(seed).violation == violation ? seed : 0;
  injected_fault = InjectedFault::kNoFault;
  MESSAGE(violation, ": found with seed ", found);
  return found;
}

TEST_CASE("the simulation of compaction finds every injected fault") {
  using enum InjectedFault;
  const std::string revived = "a deleted key has come back", wrong = "a key has the wrong value";
  const std::string unfinished = "a copy is never fully compacted";
  CHECK(finding_seed(kAbsentCopyIgnored, "a tombstone expires before every copy is clean") != 0);
  CHECK(finding_seed(kTombstonesExpireAtOnce, "a tombstone is removed before its retention ends") !=
        0);
  CHECK(finding_seed(kCompactsUnstable, wrong) != 0);
  CHECK(finding_seed(kMinLagIgnored, "a message is compacted before the minimum lag") != 0);
  CHECK(finding_seed(kAbortedSupersedes, wrong) != 0);
  CHECK(finding_seed(kAbortedKept, wrong) != 0);
  CHECK(finding_seed(kMarkersRemovedEarly, wrong) != 0);
  CHECK(finding_seed(kGapSpansEpochs, "a batch has the wrong epoch") != 0);
  CHECK(finding_seed(kRememberedHeaderRemoved, "a producer is forgotten") != 0);
  CHECK(finding_seed(kOverflowSkipsRecords, unfinished) != 0);
  CHECK(finding_seed(kCutsCompactedLog, wrong) != 0);
  CHECK(finding_seed(kRestoresUndecided, wrong) != 0);
  CHECK(finding_seed(kRepairKeepsCleanOffset, unfinished) != 0);
  CHECK(finding_seed(kHorizonNotInherited, revived) != 0);
  CHECK(finding_seed(kDirtyCopyTakesGaps, revived) != 0);
  CHECK(finding_seed(kTakesFromDirtyCopy, revived) != 0);
}
#endif

}  // namespace
}  // namespace andyx::server::compaction_test
