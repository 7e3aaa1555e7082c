// The problems of this node, and who may see a problem. Thread: any event loop.
#pragma once

#include <string>

#include "server/core/cluster/problem.h"

namespace andyx::server {

struct Node;
class Session;

// Polls the parts of the node that only have a status, such as its disks and its clock, and returns
// all its problems after apply_mutes().
Problems own_problems(const Node& node);

bool shows_problem(Session& session, const Problem& problem);
// Returns whether the session may read the notes of nodes, which can name the topics of any tenant.
bool shows_node_details(Session& session);
// Returns whether the session may see the problems and the limits of a tenant.
bool shows_problems_of(const Session& session, const std::string& tenant);

}  // namespace andyx::server
