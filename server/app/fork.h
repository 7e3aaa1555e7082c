// Turns copies of a cluster's data directories into an independent cluster. A command marks each
// copy. At their next start, the copy with the newest metadata creates a cluster with a new id from
// it, and the others join that cluster and keep their messages. All calls block.
#pragma once

#include <memory>
#include <string>

#include "server/app/metadata_recovery.h"
#include "server/app/metadata_start.h"

namespace andyx::server {

// Marks the directory of a stopped node, and returns what to tell the operator. kDataDirLocked if
// the node is running; kBadArgument if the directory has no metadata.
Result<std::string> fork_directory(const RecoveryTarget& target);

// Fails if the image has registered the data directory under another node id.
Status check_node_id(const RecoveryTarget& target, const Image& image, const Uuid& disk_id);

// Returns the metadata that the directory had when it was marked, or null if no fork is pending.
Result<std::shared_ptr<const Image>> read_fork(storage::StorageShard& shard);

// Makes a marked directory a member of the new cluster. It has no effect on other directories.
Status complete_fork(const Config& config, NodeSpec node, storage::StorageShard& shard,
                     NodeStorage& disk, const JoinCluster& join);

}  // namespace andyx::server
