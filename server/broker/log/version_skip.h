// Skips the offsets that lost messages may have had as versions of keys (key_versions.h). The gaps
// precede the next batch, so an idle partition stores none. Any later main can complete an
// interrupted skip.
//
// Thread: the partition's loop. Owned by ProduceQueue.
#pragma once

#include "protocol/base/error.h"
#include "server/core/metadata/key_versions.h"

namespace andyx::server {

class PartitionCore;
class PartitionLog;

class VersionSkip {
 public:
  // Notes that messages from before this time may be lost, whatever the metadata says.
  void require(TimeUs until_us);

  // Appends the gaps that are missing. It appends none if the log accepts no batches.
  Status append_gaps(PartitionLog& partition, PartitionCore& core);
  // Appends a long skip in parts, to bound the memory and the time that it takes from the loop.
  // Returns whether the next batch should wait for a commit, and for another call.
  bool append_step(PartitionLog& partition, PartitionCore& core);

 private:
  Offset missing_offsets(const PartitionLog& partition);
  Status append_gaps_to(Offset end, PartitionLog& partition, PartitionCore& core);

  TimeUs required_until_us_ = 0;
  // The plan of this main. It is kept, because a rejected write leaves its append time behind.
  MainEpoch planned_epoch_ = 0;
  Position checked_position_ = 0;  // of the image
  LostPeriod planned_;
  Offset end_ = 0;
  Offset step_end_ = 0;  // The log ends below it only if storage has rejected a step.
};

}  // namespace andyx::server
