// Opens the additional disks of a node, when it starts and later. See docs/operate/disks.md.
#pragma once

#include <memory>
#include <vector>

#include "server/app/node_storage.h"
#include "server/broker/disks/disk_set.h"

namespace andyx::server {

struct Node;

// Replaces `node.shard` with a shard that routes to all disks, and sets `node.disks` and
// `node.disk_commands`. A disk that is missing, broken or hung is offline, which is not an error.
// What recovery finds is added to `report`. Returns the disks that --accept-data-loss gives up, in
// which case it applies to nothing else. Blocks.
Result<std::vector<DiskIndex>> open_disks(Node& node, std::shared_ptr<NodeStorage> storage,
                                          const storage::ShardOptions& options,
                                          storage::RecoveryReport& report);

}  // namespace andyx::server
