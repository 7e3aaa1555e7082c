// The producers of a partition in storage: a snapshot, written now and then, and the log behind it.
//
// Thread: the partition's loop. Owned by Partition.
#pragma once

#include "server/core/partition/partition_core.h"
#include "server/runtime/write_queue.h"
#include "storage/storage_shard.h"

namespace andyx::server {

class ProducerSnapshot {
 public:
  // As the partition's log says now, `log` of it; any thread, blocks.
  static Result<ProducerTable> recover(storage::StorageShard& shard, PartitionId id,
                                       const storage::LogState& log);

  void changed() { changed_ = true; }
  // Where something has changed since the last one.
  void write(WriteQueue& writes, PartitionId id, PartitionCore& core);

 private:
  bool changed_ = false;
};

}  // namespace andyx::server
