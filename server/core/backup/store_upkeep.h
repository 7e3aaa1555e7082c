// What a controller records in each manifest, so that the next controller continues its sweeps and
// its verification. Pure values, which are stored in objects (struct_table.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>
#include "server/core/backup/chunk_index.h"

namespace andyx::server {

// The backups up to this one existed at this running time.
struct BackupMark {
  BackupId backup = 0;
  std::uint64_t running_ms = 0;
};

// The backups from `first` to `last` have a topic that is still being restored from `source`.
struct RestoreDependency {
  BackupId source = 0, first = 0, last = 0;
};

// Backups expire by the *running time*, which the controllers measure with their monotonic clocks.
// Its members are stored inside the manifest's table, so none can be added.
struct RetentionRecord {
  std::uint64_t running_ms = 0;               // since the owner's first backup
  std::uint64_t swept_ms = 0;                 // when the last complete sweep ended
  std::vector<BackupMark> marks{};            // one for each sweep of a retention period
  std::vector<RestoreDependency> restores{};  // one for each source of a retained backup
};

enum class ObjectKind : std::uint8_t { kChunk, kIndex, kBundle, kImage, kManifest, kOwner };

// A truncated object whose size is not recorded counts as corrupt, unless it is empty.
enum class ObjectCondition : std::uint8_t { kIntact, kMissing, kTruncated, kCorrupt };

struct DamagedObject {
  ObjectKind kind{};
  ObjectCondition condition{};
  std::string key{};
  PartitionId partition = 0;  // this and `chunk` are those of NeededObject
  ChunkSpan chunk{};
  bool is_lost = false;      // the cluster cannot upload it again
  BackupId last_backup = 0;  // if only older backups need it, the last of them; it is not repaired

  bool awaits_repair() const { return !is_lost && last_backup == 0; }
  bool operator==(const DamagedObject&) const = default;
};

// Its members are stored inside the manifest's table, so none can be added.
struct VerificationRecord {
  TimeUs checked_us = 0;   // when the last complete comparison of names and sizes began
  TimeUs verified_us = 0;  // when the last complete pass over the contents began
  // The current pass, if any. It omits the objects of backups after `pass_backup`.
  TimeUs pass_began_us = 0;
  BackupId pass_backup = 0;
  PartitionId next_partition = 0;   // 0: the bundles; the maximum: the older backups
  std::uint64_t next_position = 0;  // an offset, or a backup
  std::vector<DamagedObject> damaged{};
};

// The last backup with messages that a topic has lost. It stays until the loss is accepted.
struct KeptBackup {
  BackupId backup = 0;
  TopicId topic = 0;
  std::uint64_t messages = 0;  // an estimate; at least 1
};

struct StoreUpkeep {
  std::uint64_t owner = 0;  // its number; 0 if the manifest is of version 0.4.0
  RetentionRecord retention{};
  VerificationRecord verification{};
  std::vector<KeptBackup> kept{};
};

}  // namespace andyx::server
