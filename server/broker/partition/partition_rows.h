// The rows that a partition stores in addition to its logs. Any thread.
#pragma once

#include <vector>

#include "storage/storage_shard.h"

namespace andyx::server {

// Returns the deletions of all its rows, except its due index, abort index and producer deltas.
std::vector<storage::StatePut> rows_to_delete(PartitionId id);

}  // namespace andyx::server
