// Gives a starting node its object store. The calls block.
#pragma once

#include "server/app/node_storage.h"
#include "server/broker/loop/node.h"

namespace andyx::server {

// Sets Node::remote if a store is configured. Call it before the data directory is opened.
Status open_remote_storage(Node& node, NodeStorage& storage);
// Starts the backups of a registered node. Fails if the store belongs to another cluster, and this
// one has never used it. A store that does not respond is no reason to fail.
Status start_backups(Node& node);

}  // namespace andyx::server
