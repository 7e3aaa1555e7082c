// Simulates the members of one Kafka group and the coordinators of its partition of the group
// topic. Members pause, crash, leave and lose responses. Coordinators fail over in the middle of a
// write, and the previous one continues to receive requests. The simulation checks that
//
// - no partition has two owners in a generation,
// - no member commits after a later generation has received its assignment,
// - an offset that is fetched is at least the last one that was confirmed before,
// - the group becomes stable when the faults end, and stays so across a failover.
#pragma once

#include <cstdint>
#include <string>

namespace andyx::server::group_test {

struct SimulationResult {
  std::string violation;  // empty if there is none
  std::uint64_t commits = 0, fetches = 0, failovers = 0, trims = 0, generations = 0;
};

SimulationResult simulate_group(std::uint64_t seed);

}  // namespace andyx::server::group_test
