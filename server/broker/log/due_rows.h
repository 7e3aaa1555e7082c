// Rows of delayed messages that go with their messages: when the tail of a partition's log is cut,
// and at the start of a node, where its log lost something or is there no more. Any thread but a
// loop's: they block.
#pragma once

#include "server/broker/loop/log_ids.h"
#include "server/core/metadata/image.h"
#include "server/core/replication/replica_core.h"
#include "storage/storage_shard.h"

namespace andyx::server {

// ---- Cuts of a partition's log (Partition::cut_work).
// Durably, before the log is cut: rows of delayed messages that are cut have to go.
Status note_cut(storage::StorageShard& shard, PartitionId id, const CutLog& cut);
// After the cut, and at start: where there is a note, drops those rows, then the note. A cut that
// never happened leaves them.
Status finish_cut(storage::StorageShard& shard, PartitionId id);
// All of a partition.
Status drop_due_rows(storage::StorageShard& shard, PartitionId id);

// ---- At start.
// Those of partitions that the image does not have, but not of logs `kept`. Bounded: what is left
// goes at later starts.
void drop_orphan_due_rows(storage::StorageShard& shard, const Image& image,
                          const KeptLogs& kept = {});
// After a loss of data was accepted, before any partition is opened: rows of messages that the logs
// hold no more. Later messages get their offsets, and would be delivered at those times. Reads
// every row.
Status drop_lost_due_rows(storage::StorageShard& shard);

}  // namespace andyx::server
