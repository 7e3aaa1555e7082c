// Puts messages back in the place of their lost batches if the disk can read them again. See
// "Repairing corrupt data" in docs/internals/replication.md.
//
// Thread: the partition's loop, before the partition recovers its state from the log. Blocks.
#pragma once

#include <cstdint>
#include <memory>

#include "server/core/cluster/problem.h"
#include "server/core/partition/lost_messages.h"
#include "storage/storage_shard.h"

namespace andyx::server {

// Returns the problem that reports a partition's lost messages. Does not block.
Problem loss_problem(const Topic& topic, PartitionId id, std::uint32_t index, std::uint64_t count);

// Call it only for the only replica. Updates `lost` and its row. What an error leaves is
// consistent. The partitions that a loop opens for one `image`, as at a start, share a time limit.
Status return_lost_messages(storage::StorageShard& shard, const std::shared_ptr<const Image>& image,
                            PartitionId id, LostMessages& lost);

// Deletes a key index that predates a return. A crash can undo that, so each start repeats it.
Status drop_outdated_key_index(storage::StorageShard& shard, PartitionId id);

}  // namespace andyx::server
