// The newest backup as the controller keeps it in memory, and which objects it needs.
//
// Thread: any but a loop, because finding a chunk can download indexes.
#pragma once

#include <memory>
#include <vector>
#include "server/broker/source/chunk_cache.h"
#include "server/core/backup/manifest.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

struct StoredBackup {
  BackupName name{};
  Manifest manifest{};
  // Null unless this controller has written the backup. It shares most of its memory with the
  // current image, which the stored bytes would not.
  std::shared_ptr<const Image> image{};
  TimeUs image_time_us = 0;  // of the backup that stored the image

  bool is_own() const { return image != nullptr; }
  // Returns the bytes of the image's object. The backup must be an own one.
  SharedBytes encode_image() const;
};

// Returns the logs that need a chunk and its index, or whose indexes cannot be read.
std::vector<PartitionId> logs_needing(ChunkCache& cache, const Manifest& manifest,
                                      const ChunkSpan& chunk);
bool needs_object(ChunkCache& cache, const StoredBackup& backup, const DamagedObject& object);

// Returns a clause such as "the object bundles/... is missing".
std::string describe_damage(const DamagedObject& object);

}  // namespace andyx::server
