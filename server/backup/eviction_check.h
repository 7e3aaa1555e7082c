// Verifies chunks before their batches leave the disks. It downloads every byte of them and both
// copies of their indexes, several chunks at a time, and writes a damaged object again from the
// disk. The lookup of a chunk uses only its own index and later ones, so this covers all indexes
// that lead from the new remote range to the evicted batches. Followers evict only what their main
// has evicted.
//
// Thread: one that may block. It waits for its downloads when it is destroyed.
#pragma once

#include <map>
#include <mutex>
#include <vector>
#include "server/backup/log_upload.h"

namespace andyx::server {

class EvictionCheck {
 public:
  struct Outcome {
    ChunkSpan verified{};  // these chunks may be evicted; they can be fewer than requested
    Status status{};
    bool needs_upload = false;  // a chunk is damaged, and the disk cannot reproduce its bytes
  };

  // After `deadline`, it checks only one chunk of each log, and leaves the rest to later backups.
  EvictionCheck(const UploadContext& context, ReadPool& threads, net::Instant deadline)
      : context_(context), threads_(threads), deadline_(deadline) {}
  ~EvictionCheck() { wait_for(0); }
  EvictionCheck(const EvictionCheck&) = delete;
  EvictionCheck& operator=(const EvictionCheck&) = delete;

  // Starts the check of the chunks of `range` that are not remote yet. All must have been written.
  void start(const LogCut& cut, const RemoteRange& range);
  // Waits for all checks, and repairs this log's chunks. `cut` must still pin the log.
  Outcome finish(const LogCut& cut, const RemoteRange& range);

 private:
  struct Progress {
    Offset checked_below = kNoOffset;
    std::vector<ChunkSpan> damaged;  // at most one for each download before the deadline
    Status status;
    bool is_unreachable = false;  // both copies of an index are damaged
  };

  void submit(PartitionId partition, const ChunkSpan& chunk);
  Result<bool> is_intact(const ChunkSpan& chunk) const;
  Result<bool> repair(const LogCut& cut, const ChunkSpan& chunk) const;
  void wait_for(unsigned max_in_flight);

  const UploadContext& context_;
  ReadPool& threads_;
  const net::Instant deadline_;
  std::mutex mutex_;
  net::Condition checked_;
  unsigned in_flight_ = 0;
  Status outage_;  // it ends all checks that have not begun
  std::map<PartitionId, Progress> logs_;
};

}  // namespace andyx::server
