// Opens a shard that keeps its logs and rows in memory, for tests.
#pragma once

#include <memory>

#include "storage/storage_shard.h"

namespace andyx::storage {

std::unique_ptr<StorageShard> open_memory_shard(const ShardOptions& options);

}  // namespace andyx::storage
