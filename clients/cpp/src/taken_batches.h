// The batches of a partition that the application took, and what of them it never looked at. Pure;
// the consumer's mutex guards it.
#pragma once

#include <memory>
#include <vector>

#include "clients/cpp/src/batch_progress.h"
#include "clients/cpp/src/held_ranges.h"

namespace andyx::client {

class TakenBatches {
 public:
  // `tracks_recent`: recent_and_unseen() is called regularly. Otherwise nothing is kept for it.
  explicit TakenBatches(bool tracks_recent = true) : tracks_recent_(tracks_recent) {}

  // `closes`: what is not reached may be taken back while the application reads.
  std::shared_ptr<BatchProgress> add(const std::vector<OffsetRange>& ranges, bool closes);
  void answered(OffsetRange range) {
    if (!dropped_.empty()) dropped_.remove(range);
  }
  // What was reached since the last call, and all that was not; `moved`: there was something new.
  std::vector<OffsetRange> recent_and_unseen(bool& moved);
  // The application doesn't get these, if it hasn't yet.
  void skip(const HeldRanges& gone);
  // All that was not reached, and will not be.
  std::vector<OffsetRange> take_back();
  void clear();

 private:
  struct Batch {
    std::shared_ptr<BatchProgress> progress;
    std::vector<OffsetRange> ranges;
    std::uint64_t count = 0;
    std::uint64_t looked = 0;  // how far it was at the last recent_and_unseen()
  };
  static constexpr std::size_t kFewBatches = 64;

  void sweep();

  bool tracks_recent_;
  std::vector<Batch> batches_;
  std::size_t sweep_at_ = kFewBatches;
  HeldRanges recent_;   // reached since the last call, of batches that are done
  HeldRanges dropped_;  // not reached when their batch went, and not answered
};

}  // namespace andyx::client
