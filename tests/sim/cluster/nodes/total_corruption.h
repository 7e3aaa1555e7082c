// The fault that corrupts one batch on every disk, or on all disks but one that returns late.
#pragma once

#include "tests/sim/cluster/nodes/faults.h"

namespace andyx::simulation {

// Uses a dedicated topic, and checks what its readers get and what the cluster reports.
bool corrupt_all_replicas(const Fault& fault);

}  // namespace andyx::simulation
