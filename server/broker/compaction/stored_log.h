// What compaction reads from and writes to storage for one partition. Every call blocks on the
// disk.
#pragma once

#include <atomic>

#include "server/core/compaction/compaction_core.h"
#include "server/core/compaction/compaction_pass.h"
#include "storage/storage_shard.h"

namespace andyx::server {

// Reads no batches, so `oldest_dirty_us` is only a lower bound. It is on the same side as the exact
// time of both `request.appended_before_us` and `overdue_before_us` (now minus the maximum lag).
Result<LogMeasure> measure_log(storage::StorageShard& shard, PartitionId partition,
                               const MeasureRequest& request,
                               std::optional<TimeUs> overdue_before_us);

class StoredLog final : public CompactedLog {
 public:
  // Nothing is replaced once `cancelled` is set.
  StoredLog(storage::StorageShard& shard, PartitionId partition, const std::atomic<bool>& cancelled)
      : shard_(shard), partition_(partition), cancelled_(cancelled) {}

  Offset start() override;
  Result<std::vector<Extent>> extents(Offset from, Offset to) override;
  Result<std::vector<SharedBytes>> read(Offset from, std::size_t max_bytes) override;
  Result<AbortedTransactions> aborted(Offset from, Offset to) override;
  Status replace(const std::vector<SharedBytes>& batches,
                 std::span<const Offset> abort_markers) override;

 private:
  storage::StorageShard& shard_;
  PartitionId partition_;
  const std::atomic<bool>& cancelled_;
};

}  // namespace andyx::server
