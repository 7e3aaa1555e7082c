// What compaction reads from and writes to storage for one partition. Every call blocks on the
// disk.
#pragma once

#include <atomic>

#include "server/core/compaction/compaction_core.h"
#include "server/core/compaction/compaction_pass.h"
#include "storage/storage_shard.h"

namespace andyx::server {

Result<LogMeasure> measure_log(storage::StorageShard& shard, PartitionId partition,
                               const MeasureRequest& request);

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
