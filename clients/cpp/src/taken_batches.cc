#include "clients/cpp/src/taken_batches.h"

#include <algorithm>

namespace andyx::client {
namespace {

// The messages of `batch` at the indexes from..to, `to` not included.
template <typename Batch, typename Visit>
void for_each_between(const Batch& batch, std::uint64_t from, std::uint64_t to, Visit&& visit) {
  std::uint64_t begin = 0;  // index of the range's first message
  for (const OffsetRange& range : batch.ranges) {
    const std::uint64_t first = std::max(from, begin), end = std::min(to, begin + range.count());
    if (first < end) {
      const OffsetRange part{range.first + (first - begin), range.first + (end - begin) - 1};
      for (const OffsetRange& left : batch.progress->not_skipped(part)) visit(left);
    }
    begin += range.count();
  }
}

}  // namespace

std::shared_ptr<BatchProgress> TakenBatches::add(const std::vector<OffsetRange>& ranges,
                                                 bool closes) {
  if (batches_.size() >= sweep_at_) sweep();
  Batch batch{.progress = std::make_shared<BatchProgress>(closes), .ranges = ranges};
  for (const OffsetRange& range : ranges) batch.count += range.count();
  return batches_.emplace_back(std::move(batch)).progress;
}

void TakenBatches::skip(const HeldRanges& gone) {
  for (const OffsetRange& range : gone.ranges()) {
    recent_.remove(range);
    dropped_.remove(range);
    for (const Batch& batch : batches_)
      for (const OffsetRange& has : batch.ranges)
        if (has.first <= range.last && range.first <= has.last)
          batch.progress->skip({std::max(has.first, range.first), std::min(has.last, range.last)});
  }
}

// Forgets batches that were read to the end, or are gone.
void TakenBatches::sweep() {
  std::erase_if(batches_, [&](const Batch& batch) {
    const bool gone = batch.progress.use_count() == 1;
    std::atomic_thread_fence(std::memory_order_acquire);  // what its last user has reached
    const std::uint64_t reached = batch.progress->reached();
    if (!gone && reached < batch.count) return false;
    for_each_between(batch, reached, batch.count, [&](OffsetRange r) { dropped_.add(r); });
    if (tracks_recent_)
      for_each_between(batch, batch.looked, reached, [&](OffsetRange r) { recent_.add(r); });
    return true;
  });
  sweep_at_ = std::max(kFewBatches, 2 * batches_.size());
}

std::vector<OffsetRange> TakenBatches::recent_and_unseen(bool& moved) {
  sweep();
  std::vector<OffsetRange> out = recent_.ranges();
  moved = !out.empty();
  recent_.clear();
  for (Batch& batch : batches_) {
    for_each_between(batch, batch.looked, batch.count,
                     [&](OffsetRange range) { out.push_back(range); });
    const std::uint64_t reached = batch.progress->reached();
    moved = moved || reached > batch.looked;
    batch.looked = reached;
  }
  return out;
}

std::vector<OffsetRange> TakenBatches::take_back() {
  std::vector<OffsetRange> out;
  for (const Batch& batch : batches_)
    for_each_between(batch, batch.progress->close(), batch.count,
                     [&](OffsetRange range) { out.push_back(range); });
  const auto dropped = dropped_.ranges();
  out.insert(out.end(), dropped.begin(), dropped.end());
  clear();
  return out;
}

void TakenBatches::clear() {
  batches_.clear();
  recent_.clear();
  dropped_.clear();
}

}  // namespace andyx::client
