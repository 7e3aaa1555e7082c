// The one way in which the server reads a log. It hides where the batches are stored: in the
// node's shard, or below its start in the object store. tools/support/floors.py rejects direct
// reads elsewhere.
//
// Thread: any but a loop, because every call except state() blocks on the disk. A LogSource is a
// small value that must not outlive its shard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/limits.h"
#include "protocol/batch/batch_reader.h"
#include "protocol/net/loop.h"
#include "server/broker/source/remote_log.h"
#include "storage/storage_shard.h"

namespace andyx::server {

struct LogScan {
  Offset from = 0, to = kNoOffset;             // [from, to); kNoOffset means the current end
  std::size_t read_bytes = limits::kMiB;       // the size of each read
  std::function<void(Offset from)> on_lost{};  // is called for each lost range that is skipped
};

class LogSource {
 public:
  // Returns whether the scan continues. An error ends the scan and becomes its result.
  using Visit = std::function<Result<bool>(const SharedBytes& batch, const batch::Header& header)>;

  LogSource(storage::StorageShard& shard, storage::LogId log, const RemoteLog& remote = {})
      : shard_(&shard), log_(log), remote_(remote) {}

  const RemoteLog& remote() const { return remote_; }
  // Returns a source whose find_time() downloads no batches, and can be up to a block too early.
  LogSource coarse() const;

  // Returns the state of an empty log if this one does not exist.
  storage::LogState state() const;

  // Visits the batches that overlap the range, in order. Skips lost ranges and everything below
  // the start, even if the start moves meanwhile. Fails if the log ends before the range does.
  Status scan(const LogScan& range, const Visit& visit) const;
  // Returns the batches of one read of such a scan, or none if nothing in the range is readable.
  Result<batch::Runs> read_intact(const LogScan& range) const;
  // Returns the shorter stretches of which a summary from producer_times() consists.
  Result<std::vector<storage::TimedStretch>> refine(const storage::TimedStretch& summary) const;
  // Returns a lower bound for the append time at `offset`, which must be `known_us` or later,
  // without reading the batch. The bound covers at least a quarter of a difference between one
  // second and four hours, so a caller that waits for it and calls again needs few calls.
  Result<TimeUs> append_time_bound(Offset offset, TimeUs known_us) const;

  // The rest works as described in StorageShard. The batches of one read may share their memory,
  // so copy a batch that is kept much longer than the others.
  Result<batch::Runs> read(Offset from, std::size_t max_bytes) const {
    return remote_.holds(from) ? remote_.read(from, max_bytes)
                               : shard_->read(log_, from, max_bytes);
  }
  Result<batch::Runs> read_for_consumer(Offset from, std::size_t max_bytes,
                                        batch::Form form) const {
    return remote_.holds(from) ? remote_.read(from, max_bytes)
                               : shard_->read_for_consumer(log_, from, max_bytes, form);
  }
  // Reads only from the shard.
  Result<batch::Runs> read_in_background(Offset from, std::size_t max_bytes) const {
    return shard_->read_in_background(log_, from, max_bytes);
  }
  Result<Offset> find_time(TimeUs time_us) const;
  Result<std::vector<storage::TimedStretch>> producer_times(Offset from, Offset to) const;
  Result<storage::StorageShard::Sized> find_size(std::uint64_t max_bytes) const;
  Result<std::uint64_t> bytes_from(Offset from) const;  // does not use the object store
  Result<std::uint64_t> bytes_below(Offset to) const { return shard_->bytes_below(log_, to); }

 private:
  storage::StorageShard* shard_;
  storage::LogId log_;
  RemoteLog remote_;
  bool is_coarse_ = false;
};

}  // namespace andyx::server
