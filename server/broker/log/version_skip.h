// Skips the offsets that lost messages may have had as versions of keys (key_versions.h). The gaps
// precede the next batch, so an idle partition stores none. Each gap has the append time that
// corresponds to its end, so any later main can complete an interrupted skip.
//
// Thread: the partition's loop. Owned by ProduceQueue.
#pragma once

#include <string_view>

#include "protocol/base/error.h"
#include "server/core/metadata/key_versions.h"

namespace andyx::storage {
class StorageShard;
}  // namespace andyx::storage

namespace andyx::server {

class PartitionCore;
class PartitionLog;

// The row in Table::kMeta with the time at which the data directory last turned out to be a copy.
inline constexpr std::string_view kCopiedBackKey = "copied-back";
// Returns 0 if it never has.
Result<TimeUs> read_copied_back_us(const storage::StorageShard& shard);

class VersionSkip {
 public:
  // Notes that messages from before this time may be lost.
  void require(TimeUs until_us) { until_us_ = std::max(until_us_, until_us); }

  // Appends the gaps that are missing. It appends none if the log accepts no batches.
  Status append_gaps(PartitionLog& partition, PartitionCore& core);
  bool is_required() const { return until_us_ != 0; }

 private:
  void plan(const Topic& topic, const PartitionCore& core);

  TimeUs until_us_ = 0;
  // The plan of this main. It is kept, because a rejected write leaves its append time behind.
  MainEpoch planned_epoch_ = 0;
  TimeUs planned_until_us_ = 0, end_time_us_ = 0, us_per_offset_ = 1;
  Offset end_ = 0;
};

}  // namespace andyx::server
