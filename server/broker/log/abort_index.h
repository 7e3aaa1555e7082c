// The aborted transactions of a partition. Each has a row in storage, which is written in the same
// group as its marker and removed when the marker leaves the log. The newest are also in memory.
//
// A look-up is complete only below the stable offset. It is needed only for transactional batches.
//
// Thread: the partition's loop; the free functions block, on any other thread. Owned by
// PartitionLog.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "server/broker/loop/log_ids.h"
#include "server/core/partition/aborted_transactions.h"
#include "server/runtime/done.h"
#include "storage/storage_shard.h"

namespace andyx::server {

class CoreLoop;
class PartitionLog;
struct Image;

// Returns the aborted transactions that overlap [from, to). Call it after reading the batches: it
// returns kOffsetOutOfRange if retention has passed `from`, because rows may then be missing.
Result<AbortedTransactions> read_aborted_transactions(const storage::StorageShard& shard,
                                                      PartitionId id, Offset from, Offset to);

// Returns the deletion of the row of an abort marker that compaction removes.
storage::StatePut abort_row_deletion(PartitionId id, Offset marker_offset);

// Removes all rows of a partition.
Status drop_abort_rows(storage::StorageShard& shard, PartitionId id);
// Removes the rows of partitions that are neither in the image nor kept. Call it at startup.
void drop_orphan_abort_rows(storage::StorageShard& shard, const Image& image, const KeptLogs& kept);

class AbortIndex {
 public:
  struct Recovered {
    Offset first_marker = kNoOffset;  // of the stored rows
    Offset log_end = 0;
  };
  // Removes the rows of markers that are not in the log, such as those of a truncated tail. Call it
  // before anything is appended after a start or a truncation. Blocks.
  static Result<Recovered> recover(storage::StorageShard& shard, PartitionId id);

  AbortIndex(CoreLoop& loop, PartitionLog& partition) : loop_(loop), partition_(partition) {}

  // Returns the aborted transactions that overlap [from, to), or nothing if storage must be read.
  std::optional<AbortedTransactions> cached(Offset from, Offset to) const;
  // Returns the same from memory or from storage. Calls `done` on this loop, possibly immediately.
  void find(Offset from, Offset to, Done<AbortedTransactions> done) const;

  // ---- For Partition.
  void reset(const Recovered& recovered);
  storage::StatePut put_of(const AbortRow& row) const;
  // Reports that the row is durable.
  void added(const AbortRow& row);
  void start_advanced(Offset start);
  void remove_all();

 private:
  static constexpr std::size_t kMaxCachedRows = 1024;

  CoreLoop& loop_;
  PartitionLog& partition_;
  std::vector<AbortRow> cached_;  // all rows with a marker from cached_from_ on, in order
  Offset cached_from_ = 0;
  Offset first_marker_ = kNoOffset;  // no stored row has a lower one
  bool trimming_ = false;
};

}  // namespace andyx::server
