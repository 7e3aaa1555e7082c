// Derives problems from the status of the cluster, and reports each cause once. Pure; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "server/core/cluster/problem.h"

namespace andyx::server {

// The part of the status that a controller of any version sends.
struct ClusterCondition {
  struct Member {
    NodeId id = 0;
    std::string address, status;
    bool is_alive = false;
    std::uint64_t disk_bytes = 0, disk_free_bytes = 0;
  };

  NodeId controller = 0;
  std::uint64_t discarded = 0;
  Problems problems{};  // see ClusterSummary
  std::vector<Member> nodes{};
};

// `silent` lists the nodes that have not reported their own problems. A problem that is muted in
// `image` does not take other conditions as its effects, because that would mute them too.
Problems cluster_problems(const ClusterCondition& cluster, const std::vector<NodeId>& silent,
                          const Image& image, TimeUs now_us);
Problem silent_node_problem(NodeId node);
Problem discard_problem(std::uint64_t messages);

// Returns whether the problem is a part of a node's note. Its summary can name directories and the
// topics of any tenant.
bool is_problem_of_node(const Problem& one);
// Prepares the problems of nodes for tenants. An error keeps a node from leading partitions, which
// can affect anyone, so it only loses its details. Warnings are removed.
void hide_node_details(Problems& all);

}  // namespace andyx::server
