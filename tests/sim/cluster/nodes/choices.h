// What the seed and the options decide before a run begins.
#pragma once

#include <vector>

#include "tests/sim/cluster/nodes/faults.h"
#include "tests/sim/cluster/scenario.h"

namespace andyx::simulation {

struct Choices {
  Plan plan;
  std::vector<WorkloadKind> workloads;
  std::vector<FaultKind> faults;
};

// Records the result as a milestone.
Choices choose_run(const ScenarioOptions& options);

}  // namespace andyx::simulation
