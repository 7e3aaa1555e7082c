// Reads the notes that nodes before 0.7.0 send instead of problems. Their text no longer changes.
// Pure; any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "server/core/cluster/problem.h"

namespace andyx::server {

struct ReleasedNodeNote {
  NodeId node = 0;
  std::string status, note;
};

// Returns the problem for the note of a node, or for the note about its disks.
Problem released_node_problem(NodeId node, std::string_view note);

// Returns what a later controller would send as ClusterSummary::problems.
Problems released_status_problems(const std::vector<std::string>& notes,
                                  const std::vector<ReleasedNodeNote>& nodes);

}  // namespace andyx::server
