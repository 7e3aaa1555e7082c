// Decides whether a node may start although its WAL lacks synced bytes. Opening storage gives them
// up permanently, and the metadata is inside storage, so the node asks the other nodes first.
//
// Thread: the one that starts the server.
#pragma once

#include "server/broker/loop/node.h"

namespace andyx::server {

// Returns whether a node with a controller has confirmed that each partition of this node has
// another in-sync replica online. Blocks while that may still change, but at most for about a
// minute. `why` is the error of storage, for the log and for clients.
bool others_have_all_replicas(Node& node, const Error& why);

}  // namespace andyx::server
