// The row with which a data directory remembers that its node was removed, so that the node stays
// out of service even if it never reaches its cluster again. The calls block; any thread.
#pragma once

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "storage/storage_shard.h"

namespace andyx::server {

// Writes the row, and logs a failure.
void mark_removed(storage::StorageShard& shard);

// Returns kNodeConflict if the row exists, unless the metadata has been recovered here since.
Status check_removal_mark(storage::StorageShard& shard, NodeId node);

}  // namespace andyx::server
