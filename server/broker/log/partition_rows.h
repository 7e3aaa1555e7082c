// The rows that a partition stores in addition to its logs. Any thread.
#pragma once

#include <string>
#include <vector>

#include "storage/storage_shard.h"

namespace andyx::server {

// Returns the key of the time at which an unfinished return of lost messages started
// (server/broker/replica/lost_return.h).
std::string return_attempt_key(PartitionId id);

// Returns the deletions of all its rows, except its due index, abort index and producer deltas.
std::vector<storage::StatePut> rows_to_delete(PartitionId id);

// Deletes the batches and rows of a replica that has never been opened. Blocks.
Status empty_replica(storage::StorageShard& shard, PartitionId id);

}  // namespace andyx::server
