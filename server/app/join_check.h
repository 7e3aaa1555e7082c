// Keeps a member of a cluster from starting without a join list (server/base/join_list.h).
//
// Thread: the one that starts the server.
#pragma once

#include "server/broker/loop/node.h"

namespace andyx::server {

// Returns kBadArgument if the node must stay alone, but has other members. Call it after storage
// has opened and before the start is recorded, which would end the proof of a clean stop. Blocks.
Status check_join_list(const Node& node);

}  // namespace andyx::server
