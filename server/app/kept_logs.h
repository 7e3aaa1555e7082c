// Logs of partitions that the metadata do not give to this node. With the metadata that it went on
// with these are leftovers, and a start frees them. With older or other ones (restored, recovered
// by force) they may be all that there is of a topic: they are kept, by a row of the shard, until
// the operator decides. So is a log whose id the metadata assigns to another topic (log_owner.h).
#pragma once

#include <string>

#include "server/broker/loop/log_ids.h"
#include "server/core/metadata/image.h"
#include "storage/storage_shard.h"

namespace andyx::server {

// At start, before anything is freed or noted as applied (applied_metadata.h); says what is kept
// and what to do. Also deletes the rows of partitions that are neither assigned nor kept. The logs
// of the `offline` partitions cannot be examined. Blocks.
Result<KeptLogs> logs_to_keep(storage::StorageShard& shard, const Image& image, NodeId self,
                              const std::string& data_dir,
                              const std::vector<PartitionId>& offline = {});

// Returns the partitions of up to `max_listed` of these logs, with their offsets. Blocks.
std::string describe_kept_logs(const storage::StorageShard& shard, const KeptLogs& logs,
                               std::size_t max_listed = SIZE_MAX);
Result<KeptLogs> read_kept_logs(const storage::StorageShard& shard);

// The operator's decision: the next start frees them. How many there are. Blocks.
Result<std::size_t> give_up_kept_logs(storage::StorageShard& shard);

}  // namespace andyx::server
