#include "server/backup/stored_backup.h"

#include <fmt/format.h>
#include <algorithm>
#include <string>
#include <vector>
#include "server/backup/object_check.h"
#include "server/broker/source/remote_log.h"
#include "server/metadata/image_backup.h"

namespace andyx::server {

SharedBytes StoredBackup::encode_image() const { return backup_of(*image, image_time_us); }

std::vector<PartitionId> logs_needing(ChunkCache& cache, const Manifest& manifest,
                                      const ChunkSpan& chunk) {
  std::vector<PartitionId> partitions;
  for (const LogBackup& log : manifest.logs) {
    if (log.chunks.folder == chunk.folder &&
        RemoteLog(&cache, log.remote()).contains(chunk).value_or(true))
      partitions.push_back(log.partition);
  }
  return partitions;
}

bool needs_object(ChunkCache& cache, const StoredBackup& backup, const DamagedObject& object) {
  switch (object.kind) {
    case ObjectKind::kChunk:
    case ObjectKind::kIndex:
      return !logs_needing(cache, backup.manifest, object.chunk).empty();
    case ObjectKind::kBundle:
      return std::ranges::any_of(backup.manifest.bundles, [&](ObjectId bundle) {
        return object_key(kBundleFolder, bundle) == object.key;
      });
    case ObjectKind::kImage:
      return object_key(kImageFolder, backup.manifest.image) == object.key;
    case ObjectKind::kManifest:
      return backup.name.key() == object.key;
    case ObjectKind::kOwner:
      break;
  }
  return false;
}

std::string describe_damage(const DamagedObject& object) {
  std::string text =
      fmt::format("the object {} is {}", object.key, condition_name(object.condition));
  if (object.last_backup != 0)
    text += fmt::format(", but no backup after {} needs it", object.last_backup);
  return text;
}

}  // namespace andyx::server
