// The one way in which the server reads a log. It hides where the batches are stored, which today
// is always the node's shard. tools/support/floors.py rejects direct reads elsewhere.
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

  LogSource(storage::StorageShard& shard, storage::LogId log) : shard_(&shard), log_(log) {}

  // Returns the state of an empty log if this one does not exist.
  storage::LogState state() const { return shard_->log_state(log_).value_or(storage::LogState{}); }

  // Visits the batches that overlap the range, in order. Skips lost ranges and everything below
  // the start, even if the start moves meanwhile. Fails if the log ends before the range does.
  Status scan(const LogScan& range, const Visit& visit) const;
  // Returns the batches of one read of such a scan, or none if nothing in the range is readable.
  Result<std::vector<SharedBytes>> read_intact(const LogScan& range) const;
  // Returns the shorter stretches of which a summary from producer_times() consists.
  Result<std::vector<storage::TimedStretch>> refine(const storage::TimedStretch& summary) const;
  // Returns a lower bound for the append time at `offset`, which must be `known_us` or later,
  // without reading the batch. The bound covers at least a quarter of a difference between one
  // second and four hours, so a caller that waits for it and calls again needs few calls.
  Result<TimeUs> append_time_bound(Offset offset, TimeUs known_us) const;

  // The rest works as described in StorageShard. The batches of one read may share their memory,
  // so copy a batch that is kept much longer than the others.
  Result<std::vector<SharedBytes>> read(Offset from, std::size_t max_bytes) const {
    return shard_->read(log_, from, max_bytes);
  }
  Result<Offset> find_time(TimeUs time_us) const {
    return shard_->find_time(log_, time_us, net::wall_time_us() + limits::kMaxClockErrorUs);
  }
  Result<std::vector<storage::TimedStretch>> producer_times(Offset from, Offset to) const {
    return shard_->producer_times(log_, from, to);
  }
  Result<storage::StorageShard::Sized> find_size(std::uint64_t max_bytes) const {
    return shard_->find_size(log_, max_bytes);
  }
  Result<std::uint64_t> bytes_from(Offset from) const { return shard_->bytes_from(log_, from); }
  Result<std::uint64_t> bytes_below(Offset to) const { return shard_->bytes_below(log_, to); }

 private:
  storage::StorageShard* shard_;
  storage::LogId log_;
};

}  // namespace andyx::server
