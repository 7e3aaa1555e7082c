// Reads batches of one log from one segment with few calls, in steps that fit into the CPU's cache.
// One pass over each step removes the WAL's headers, verifies the batches and makes runs of them.
// If they are not cached, the disk gets all requests at once, or in the steps of the ReadPace.
//
// One thread; blocks on the disk. It must not outlive its arguments.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "protocol/batch/run_writer.h"
#include "storage/batch_rows.h"
#include "storage/segments.h"

namespace andyx::storage {

class BatchLoader {
 public:
  // `pieces` cover the batches, as in BatchCursor. It waits for the ReadPace only if `throttled` is
  // not null, and adds the time to it.
  BatchLoader(Segments& segments, LogId log, std::span<const Place> pieces, batch::RunWriter& out,
              ReadPace::Duration* throttled);

  // Adds the first of `batches` to `out`, up to the end of a step, and returns how many. It stops
  // before a batch that it cannot read, that is not intact, or that does not begin at the next
  // offset. After returning 0, it expects the caller to examine that batch with Segments::read(),
  // and to omit it from the next call.
  std::size_t load(std::span<const PlacedBatch> batches, Offset next, bool may_begin_below);
  // Returns whether the read has waited long enough, and has used all that it has waited for.
  bool should_yield() const;

 private:
  void read_next();
  void await_turn();
  bool read_cached(const MergedRead& merged);
  std::uint8_t* join(const Place& place) const;

  Segments& segments_;
  const LogId log_;
  batch::RunWriter& out_;
  ReadPace::Duration* const throttled_;
  const std::shared_ptr<rocksdb::FSRandomAccessFile> file_;
  std::shared_ptr<DirectReader> direct_;
  std::vector<MergedRead> reads_;
  std::span<const MergedRead> left_;
  bool expects_cached_ = false;  // the reads are not paced, and none has waited for the disk yet
  std::int64_t waits_ = 0;
  std::uint64_t paced_bytes_ = 0;  // that may be requested at once; 0 if reads are not paced
  std::size_t charged_reads_ = 0;  // the first ones of left_

  MergedRead step_;               // has no places once all its batches have been passed
  std::uint8_t* data_ = nullptr;  // the bytes of the step; null after a failure
  bool has_rejected_ = false;     // the next batch, which must not be joined twice
};

}  // namespace andyx::storage
