// The names of the deliberate bugs that --inject enables. Only cluster-sim-faulty has any.
#pragma once

#include "tests/sim/kit/faults.h"

namespace andyx::simulation {

const sim::Faults& injected_faults();
// Raft has no build with faults, so this one is injected through the pulse in the simulated stores.
inline bool votes_without_waiting = false;

}  // namespace andyx::simulation
