// Reads the manifest and the metadata of a backup for a restore, and replaces what is damaged with
// what older backups have. Thread: one that may block.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>
#include "server/backup/downloads.h"
#include "server/core/backup/manifest.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

struct OpenedBackup {
  BackupName name{};
  Manifest manifest{};
  std::shared_ptr<const Image> image{};
  // The backups of the same owner before this one, the oldest first. Each continues the previous.
  std::vector<BackupName> earlier{};
  // If this is not empty, `image` is that of the backup `older_image`, or else an empty one.
  std::string image_damage{};
  std::optional<BackupName> older_image{};
  // The topics that were added to such an image, one for each log that it did not know.
  std::vector<TopicId> added_topics{};
};

// The result has no value if the manifest is damaged. `backups` are all of the store.
Result<StoredValue<OpenedBackup>> open_backup(ObjectStore& store,
                                              const std::vector<BackupName>& backups,
                                              const BackupName& name);

// Returns a sentence for people about `image_damage`.
std::string describe_older_image(const OpenedBackup& backup);

// Returns the time in UTC, as in 2026-12-30T04:18:53Z.
std::string backup_time_text(TimeUs time_us);

}  // namespace andyx::server
