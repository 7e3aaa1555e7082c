// Writes partitions from a backup into a shard, and continues an earlier attempt for each partition
// whose backup is still the same. The same objects give the same result on every node.
//
// A damaged block or bundle costs only its own batches. Before they are given up, they are searched
// in the tail of the preceding backup, which has most of the messages of a recent chunk.
//
// Thread: one that may block. The partitions must not be open.
#pragma once

#include <string>
#include "server/backup/opened_backup.h"
#include "server/backup/restore_damage.h"
#include "server/backup/restore_plan.h"
#include "storage/storage_shard.h"

namespace andyx::server {

struct LogRestoreOptions {
  bool allows_losses = false;      // otherwise, a loss leaves all replicas unfinished
  bool keeps_checkpoints = false;  // of finished replicas; the caller deletes them
  // The damage because of which this backup replaces a later one. Open transactions are then a
  // loss.
  std::string later_damage{};
};

// Aborts the open transactions.
Result<RestoreDamage> restore_logs(Downloader& downloader, const OpenedBackup& backup,
                                   const RestorePlan& plan, storage::StorageShard& shard,
                                   const LogRestoreOptions& options);

// Returns what restore_logs() would, and writes nothing. Unless it `reads_everything`, it finds
// only the damage that the plan has seen, and needs no download if there is none.
Result<RestoreDamage> assess_restore(Downloader& downloader, const OpenedBackup& backup,
                                     const RestorePlan& plan, bool reads_everything);

}  // namespace andyx::server
