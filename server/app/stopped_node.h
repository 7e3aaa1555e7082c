// The data directory of a node that is stopped, for commands that work on its metadata. Every call
// blocks.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "server/app/metadata_group.h"
#include "server/app/metadata_recovery.h"
#include "server/app/raft_directory.h"
#include "server/metadata/raft_metadata_log_content.h"
#include "storage/storage_shard.h"

namespace andyx::server {

struct StoppedNode {
  NodeStorage* disk = nullptr;
  std::unique_ptr<storage::StorageShard> shard;
  Uuid disk_id;
  std::optional<Membership> membership;

  OwnDirectory own(const RecoveryTarget& target) const {
    return {target.data_dir, target.node_id, disk_id, *shard, *disk};
  }
};

// kBadArgument: no node has ever served there.
Status check_is_data_directory(const std::string& path);
// kDataDirLocked: the node runs. `options` needs no directory.
Result<StoppedNode> open_directory(const RecoveryTarget& target,
                                   NodeStorage& disk = rocksdb_storage(),
                                   storage::ShardOptions options = {});
// Nothing: Raft's store holds no metadata, or is gone.
Result<std::optional<MetadataLogContent>> read_held(const RecoveryTarget& target,
                                                    const StoppedNode& directory);

}  // namespace andyx::server
