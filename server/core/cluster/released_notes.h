// Converts between problems and the notes of versions before 0.7.0, whose text no longer changes.
// Pure; any thread.
#pragma once

#include <optional>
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

// Returns the node_note or cluster_note that those versions listed instead of `one`, so that its
// mutes still apply. A node had a single note, which also included its problems in `all`.
std::optional<Problem> former_note(const Problem& one, const Problems& all = {});

}  // namespace andyx::server
