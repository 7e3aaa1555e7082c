// Older copies of a partition's producer table. Recovery starts from one if the log ends before its
// snapshot, as it can after an unclean election. They are thinned out with age, but no wider gap is
// created than its distance from the end of the log. A replay therefore covers at most one interval
// between checkpoints, or as many messages as have been truncated.
//
// A value that lists the stored rows. Any thread.
#pragma once

#include <optional>
#include <vector>

#include "server/core/partition/producer_table.h"
#include "storage/storage_shard.h"

namespace andyx::server {

class ProducerCheckpoints {
 public:
  // Deletes the checkpoints above `end`, and returns the newest other one if it is above `covered`.
  // Blocks.
  Result<std::optional<ProducerTable::Snapshot>> recover(storage::StorageShard& shard,
                                                         PartitionId id, Offset covered,
                                                         Offset end);
  // Adds the writes that store `table` for the log [start, end) and delete unneeded checkpoints.
  void add(PartitionId id, const ProducerTable& table, Offset start, Offset end,
           std::vector<storage::StatePut>& puts);
  // Adds the deletions of all rows.
  void clear(PartitionId id, std::vector<storage::StatePut>& puts);

  Offset newest() const { return offsets_.empty() ? 0 : offsets_.back(); }

 private:
  std::vector<Offset> offsets_;  // ascending; at most two for each doubling of the log
};

}  // namespace andyx::server
