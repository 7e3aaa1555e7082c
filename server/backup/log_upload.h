// Brings the backup of one partition up to its cut. See docs/internals/backups.md.
//
// Thread: one that may block.
#pragma once

#include <functional>
#include <optional>
#include <vector>
#include "server/backup/block_reader.h"
#include "server/backup/log_cut.h"
#include "server/backup/upload_queue.h"

namespace andyx::server {

std::vector<storage::LostStretch> lost_ranges_by_log(const storage::StorageShard& shard);

// Waits as necessary after a read from disk, which has taken `duration`.
using UploadPace = std::function<Status(std::size_t bytes, std::chrono::microseconds duration)>;

struct UploadContext {
  storage::StorageShard& shard;
  ObjectStore& store;  // for reading
  ChunkCache& cache;
  UploadQueue& queue;
  BlockBuffers& buffers;
  std::uint64_t& merge_bytes;  // what this backup may still upload a second time
  std::size_t chunk_bytes = 0;
  bool is_urgent = false;  // an operator has requested the backup
  TimeUs now_us = 0;
  TimeUs tail_us = 0;         // how long a tail lasts, which is normally an hour
  TimeUs tails_from_us = 0;   // an older tail is replaced, so that old bundles are not needed
  TimeUs copies_from_us = 0;  // an older copy of a log that was compacted since is replaced
  net::Instant deadline;      // after which a log with a backlog stays incomplete
  UploadPace pace;
  // Listing these for each partition would copy all of them each time.
  std::vector<storage::LostStretch> lost = lost_ranges_by_log(shard);
};

struct UploadedLog {
  LogBackup backup;
  // The chunks whose batches may leave the disks once they have been verified, or none.
  ChunkSpan evicted{};
  bool is_root = false;             // see BackupName
  std::uint64_t lost_messages = 0;  // of the previous backup, which the log no longer has
  std::vector<LogBackup> steps{};   // the state after each new chunk, without a tail

  // Returns what counts if the chunks from `stored_below` on or a bundle have not been stored, or
  // nothing if `previous` has more.
  std::optional<LogBackup> stored_part(const LogBackup& previous, Offset stored_below) const;
};

// `previous` is what the last backup has of the partition, if anything. The result is valid only if
// the queue reports no failure for the partition.
Result<UploadedLog> upload_log(const UploadContext& context, const LogCut& cut,
                               const LogBackup& previous);

// Calls `take` for the part of a stored batch within [from, to), which can be several batches.
Status for_each_part(const SharedBytes& stored, Offset from, Offset to,
                     const std::function<Status(const SharedBytes&, const batch::Header&)>& take);

}  // namespace andyx::server
