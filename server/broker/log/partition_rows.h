// The rows that a partition stores in addition to its logs. Any thread.
#pragma once

#include <vector>

#include "storage/storage_shard.h"

namespace andyx::server {

// Returns the deletions of all its rows, except its due index, abort index and producer deltas.
std::vector<storage::StatePut> rows_to_delete(PartitionId id);

// Deletes the batches and rows of a replica that has never been opened. Blocks.
Status empty_replica(storage::StorageShard& shard, PartitionId id);

}  // namespace andyx::server
