// The producers of a partition in storage: a full snapshot, the deltas that follow it, and the rest
// of the log, which recovery replays.
//
// The state is captured at the end of the log, where it is exact, and is written once that offset
// is committed, so that a failover does not invalidate it. The same write also stores the
// new message ids, and sometimes a checkpoint.
//
// Thread: the partition's loop. Owned by PartitionLog. The static functions block, on any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/broker/log/dedup_rows.h"
#include "server/broker/log/producer_checkpoints.h"
#include "server/core/partition/partition_core.h"
#include "storage/storage_shard.h"

namespace andyx::server {

class PartitionLog;

class ProducerSnapshot {
 public:
  struct Skipped {
    Offset from = 0, to = 0;
  };
  struct Stored {
    Offset covered = 0;  // where the replay begins
    std::uint32_t deltas = 0;
    std::size_t full_bytes = 0, delta_bytes = 0;
    DedupRows ids{};
    ProducerCheckpoints checkpoints{};
    std::uint64_t bytes_since_checkpoint = 0;  // of batches below `covered`; an estimate
    // The corrupt ranges that a replay has skipped. Every recovery reads them again, until a
    // snapshot of the repaired log is stored.
    std::vector<Skipped> skipped{};
    bool has_skipped_row = false;

    // Accounts for a row that covers the log below `to`.
    void add(Offset to, bool is_full, std::size_t bytes);
  };
  struct Recovered {
    ProducerTable table;
    DedupWindow dedup;
    Stored stored;
  };

  // Rebuilds the state at the end of `log`, and deletes the rows that do not match that log.
  static Result<Recovered> recover(storage::StorageShard& shard, PartitionId id,
                                   const storage::LogState& log, std::uint32_t dedup_window_ms = 0);
  // Returns the deletions of all rows but the full snapshot, for a partition that is not open.
  static Result<std::vector<storage::StatePut>> delta_deletions(const storage::StorageShard& shard,
                                                                PartitionId id);

  ProducerSnapshot(PartitionLog& partition, PartitionCore& core)
      : partition_(partition), core_(core) {}

  // Continues after recover(), and requests a snapshot so that the replay is not repeated.
  void reset(const Stored& stored);
  // Requests a snapshot of the present log. Writes nothing if the stored one covers it.
  void request();
  // Calls `done`, possibly immediately, when a durable snapshot covers everything that is committed
  // now, or after a failure. Another call, reset() and close() discard the previous callback.
  void cover_committed(std::function<void(ErrorCode)> done);
  void close();
  // Deletes the batches below `start` from storage. Those that recovery would need for the
  // producers stay until a snapshot is durable, but at most for a few seconds. Returns false if
  // storage fails.
  bool delete_below(Offset start);

  // Events of the log.
  void changed() { changed_ = true; }
  void producers_expired();
  void committed_moved();
  void appended(std::size_t bytes) { appended_bytes_ += bytes; }
  void rolled_back(Offset from);

  // Returns whether a write is in flight. The log must not be truncated or reset meanwhile.
  bool writing() const { return writing_; }
  void add_delta_deletions(std::vector<storage::StatePut>& puts) const;

 private:
  struct Captured {
    Stored next;
    std::vector<storage::StatePut> puts{};
  };

  bool is_mostly_obsolete() const;
  void delete_without_snapshot();
  void advance();
  void advance_soon();
  void retry_later(ErrorCode error);
  bool is_checkpoint_due(const Stored& next) const;
  Captured capture(bool is_corrupt);
  void write(const Captured& captured);

  PartitionLog& partition_;
  PartitionCore& core_;
  Stored stored_;
  std::optional<Captured> captured_;  // until it is durable
  std::function<void(ErrorCode)> waiter_;
  Offset awaited_offset_ = 0;
  std::shared_ptr<bool> retry_;  // keeps the deadline of retry_later() alive
  Offset pending_start_ = 0;     // of a deletion that waits for a snapshot, or 0
  std::shared_ptr<bool> deletion_deadline_;
  std::uint64_t appended_bytes_ = 0;  // since the last capture
  bool requested_ = false;
  bool changed_ = false;           // a producer has written since the last capture
  bool has_only_expired_ = false;  // All producers of the stored snapshot have expired.
  bool writing_ = false;
  bool closed_ = false;
};

}  // namespace andyx::server
