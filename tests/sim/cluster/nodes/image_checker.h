// The invariants of the metadata. A broken one ends the run.
#pragma once

#include <set>

#include "tests/sim/cluster/nodes/cluster.h"

namespace andyx::simulation {

// Checks a new image against an earlier one, which need not be its direct predecessor. Only the
// `excused` partitions may elect an outdated replica.
void check_image(const server::Image& earlier, const server::Image& image,
                 const std::set<PartitionId>& excused);

// From now on, a controller may declare a node lost only if that node was asked to stop.
void forbid_lost_nodes(Cluster& cluster);

}  // namespace andyx::simulation
