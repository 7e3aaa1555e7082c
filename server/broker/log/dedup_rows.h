// The deduplication window of a partition in storage. Each row has the message ids of one range of
// the log, and the ranges are contiguous, so recovery reads only the batches after the last one.
//
// A value that lists the stored rows. Any thread.
#pragma once

#include <cstdint>
#include <vector>

#include "server/core/partition/dedup_window.h"
#include "storage/storage_shard.h"

namespace andyx::server {

class DedupRows {
 public:
  // Rebuilds the window of a log that ends at `end`, and replaces the rows if they do not match
  // that log. Blocks.
  Result<DedupWindow> recover(storage::StorageShard& shard, PartitionId id, Offset end,
                              std::uint32_t window_ms, TimeUs now_us);
  // Adds the writes that store the new ids of `window` and delete the rows that have left it.
  void update(PartitionId id, const DedupWindow& window, Offset end,
              std::vector<storage::StatePut>& puts);
  // Adds the deletions of all rows.
  void clear(PartitionId id, std::vector<storage::StatePut>& puts);

 private:
  struct Row {
    Offset from = 0, to = 0;
  };

  std::vector<Row> rows_;  // after an update, all but the last have an id that is in the window
};

}  // namespace andyx::server
