// Checks the five rules of a queue, with the call work() and sometimes a plain consumer beside it.
#pragma once

#include "tests/sim/cluster/workload.h"

namespace andyx::simulation::native {

WorkloadKind jobs_workload();

}  // namespace andyx::simulation::native
