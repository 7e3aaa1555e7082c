// Reads the problems in the status of a cluster. Any thread.
#pragma once

#include "frame_generated.h"
#include "server/core/cluster/problem.h"

namespace andyx::server {

// Returns ClusterSummary::problems.
Problems read_status_problems(const protocol::ClusterStatusReply& reply);

}  // namespace andyx::server
