// Whether the copy of a partition on this node is the only one, as its disk knows it. That is taken
// back there before another copy may come into the in-sync set. So what is noted has no other main,
// whatever was decided since, and a node that starts without a controller may go on with it. (A
// forced election is the exception, and its operator has accepted a loss.)
//
// Thread: the partition's loop. A member of Partition, which outlives what is under way.
#pragma once

#include <memory>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "storage/storage_shard.h"

namespace andyx::server {

struct LoopReplication;

class SoleCopy {
 public:
  SoleCopy(LoopReplication& shared, PartitionId id) : shared_(shared), id_(id) {}

  Status recover();  // blocks
  bool noted() const { return noted_; }
  // Brings the disk up to date; `keep` lives as long as that takes. May be called again and again.
  void update(bool alone, Offset loss_end, std::shared_ptr<void> keep);
  // Returns `loss_end` as of when this became the only replica, or kNoOffset if it is not. Former
  // replicas can have the lost batches below it. Blocks.
  static Result<Offset> read_shared_loss_end(const storage::StorageShard& shard, PartitionId id);

 private:
  LoopReplication& shared_;
  PartitionId id_;
  bool noted_ = false;
  bool writing_ = false;
};

}  // namespace andyx::server
