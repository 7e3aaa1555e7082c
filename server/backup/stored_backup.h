// The newest backup as the controller keeps it in memory, and which objects it needs.
//
// Thread: any but a loop, because finding a chunk can download indexes.
#pragma once

#include <vector>
#include "server/broker/tiering/chunk_cache.h"
#include "server/core/backup/manifest.h"

namespace andyx::server {

struct StoredBackup {
  BackupName name{};
  Manifest manifest{};
  SharedBytes image{};  // the stored bytes; empty unless this controller has written the backup

  bool is_own() const { return !image.empty(); }
};

// Returns the logs that need a chunk and its index, or whose indexes cannot be read.
std::vector<PartitionId> logs_needing(ChunkCache& cache, const Manifest& manifest,
                                      const ChunkSpan& chunk);
bool needs_object(ChunkCache& cache, const StoredBackup& backup, const DamagedObject& object);

// Returns a clause such as "the object bundles/... is missing".
std::string describe_damage(const DamagedObject& object);

}  // namespace andyx::server
