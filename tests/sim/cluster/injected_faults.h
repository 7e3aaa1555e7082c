// The names of the deliberate bugs that --inject enables. Only cluster-sim-faulty has any.
#pragma once

#include "tests/sim/kit/faults.h"

namespace andyx::simulation {

const sim::Faults& injected_faults();

}  // namespace andyx::simulation
