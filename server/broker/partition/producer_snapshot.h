// The producers of a partition in storage: a full snapshot, the deltas that follow it, and the rest
// of the log, which recovery replays.
//
// The state is captured at the end of the log, where it is exact, and is written once that offset
// is committed, so that a failover does not invalidate it. Below FeatureLevel::kLongRunning, every
// snapshot is a full one in the older encoding.
//
// Thread: the partition's loop. Owned by Partition. The static functions block, on any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/core/partition/partition_core.h"
#include "storage/storage_shard.h"

namespace andyx::server {

class Partition;

class ProducerSnapshot {
 public:
  struct Stored {
    Offset covered = 0;  // where the replay begins
    std::uint32_t deltas = 0;
    std::size_t full_bytes = 0, delta_bytes = 0;

    // Accounts for a row that covers the log below `to`.
    void add(Offset to, bool is_full, std::size_t bytes);
  };
  struct Recovered {
    ProducerTable table;
    Stored stored;
  };

  // Rebuilds the table at the end of `log`, and deletes the rows that do not match that log.
  static Result<Recovered> recover(storage::StorageShard& shard, PartitionId id,
                                   const storage::LogState& log);
  // Returns the deletions of the deltas of a partition that is not open.
  static Result<std::vector<storage::StatePut>> delta_deletions(const storage::StorageShard& shard,
                                                                PartitionId id);

  ProducerSnapshot(Partition& partition, PartitionCore& core)
      : partition_(partition), core_(core) {}

  // Continues after recover(), and requests a snapshot so that the replay is not repeated.
  void reset(const Stored& stored);
  // Requests a snapshot of the present log. Writes nothing if the stored one covers it.
  void request();
  // Calls `done`, possibly immediately, when a durable snapshot covers everything that is committed
  // now, or after a failure. Another call, reset() and close() discard the previous callback.
  void cover_committed(std::function<void(ErrorCode)> done);
  void close();

  // Events of the log.
  void changed() { changed_ = true; }
  void committed_moved();
  void start_advanced(Offset start);
  void rolled_back(Offset from);

  // Returns whether a write is in flight. The log must not be truncated or reset meanwhile.
  bool writing() const { return writing_; }
  void add_delta_deletions(std::vector<storage::StatePut>& puts) const;

 private:
  struct Captured {
    Offset covered = 0;
    bool is_full = false;
    std::string row;
  };

  bool may_write_deltas() const;
  bool is_mostly_obsolete() const;
  void advance();
  void advance_soon();
  void retry_later(ErrorCode error);
  Captured capture();
  void write(const Captured& captured);

  Partition& partition_;
  PartitionCore& core_;
  Stored stored_;
  std::optional<Captured> captured_;  // until it is durable
  std::function<void(ErrorCode)> waiter_;
  Offset awaited_offset_ = 0;
  std::shared_ptr<bool> retry_;  // keeps the deadline of retry_later() alive
  bool requested_ = false;
  bool changed_ = false;  // a producer has written since the last capture
  bool writing_ = false;
  bool closed_ = false;
};

}  // namespace andyx::server
