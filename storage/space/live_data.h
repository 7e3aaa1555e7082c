// Lists what is still needed of a flushed generation. It relies only on the rows of the runs and
// batches, and not on the log index. Not on the writer thread; blocks on the disk.
#pragma once

#include <vector>

#include "storage/shard_parts.h"

namespace andyx::storage {

bool is_live(const LogTable& table, const RunRow& row);

// Returns the places of the live batches and the originals of lost ones, in the order of the files.
// It is durable that all other batches are dead.
Result<std::vector<Place>> live_places(const ShardParts& parts, Generation generation);

}  // namespace andyx::storage
