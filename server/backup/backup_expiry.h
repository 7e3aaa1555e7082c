// Decides which backups have expired. It uses only their ids and the running time (store_upkeep.h),
// and never the times in their names, so no wrong clock can delete a backup early or keep it. Pure.
#pragma once

#include <cstdint>
#include <set>
#include <vector>
#include "server/core/backup/manifest.h"

namespace andyx::server {

// Notes that the backups up to `newest` exist now, and returns the last id that is known to have
// existed a retention period ago, or 0.
BackupId mark_backups(RetentionRecord& record, BackupId newest, std::uint64_t retention_ms);
// Notes that `backup` has a topic that is still being restored from `source`.
void note_restore(RetentionRecord& record, BackupId backup, BackupId source);

struct SweepPlan {
  std::vector<BackupName> expired, retained, roots;  // the oldest first
  BackupId below = 0;  // objects that were written for this backup or a later one stay
};
// Of the backups up to `old_through`, it keeps those in `pinned`, those that a retained backup
// restores a topic from, and the last consistent one, so that a backup outlives an outage by the
// whole retention period.
SweepPlan plan_sweep(const std::vector<BackupName>& backups, BackupId old_through,
                     const std::multiset<BackupId>& pinned,
                     const std::vector<RestoreDependency>& restores = {});

}  // namespace andyx::server
