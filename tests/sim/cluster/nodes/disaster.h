// The loss of all disks, and restores from the object store. The functions block.
#pragma once

#include <memory>
#include <span>
#include "tests/sim/cluster/nodes/faults.h"

namespace andyx::simulation {

// Takes a last backup, and cuts the power of all nodes.
bool lose_cluster(const Fault& fault);

// Restores some backups onto an empty disk, one after the other, and lets the workloads check them.
// It skips those with metadata from before `first_version`.
void check_restores(Cluster& cluster, World& world, server::Position first_version,
                    std::span<const std::unique_ptr<Workload>> workloads);

}  // namespace andyx::simulation
