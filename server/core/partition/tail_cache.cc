#include "server/core/partition/tail_cache.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "protocol/base/limits.h"
#include "protocol/batch/run_writer.h"

namespace andyx::server {
namespace {

// Copying a smaller batch costs less than sending it as a separate piece.
constexpr std::size_t kMinSharedBytes = 4 * limits::kKiB;
// The slab arena has no very large buffers.
constexpr std::size_t kCopyBufferBytes = 512 * limits::kKiB;

void prefetch(ByteSpan bytes) {
  constexpr std::size_t kCacheLineBytes = 64;
  for (std::size_t at = 0; at < bytes.size(); at += kCacheLineBytes)
    __builtin_prefetch(bytes.data() + at);
}

std::size_t view_charge(const std::vector<SharedBytes>& view) {
  std::size_t bytes = 0;
  for (const SharedBytes& piece : view) bytes += piece.size() + TailCache::kOverheadBytes;
  return bytes;
}

}  // namespace

void TailCache::append(Offset base_offset, std::uint32_t count, SharedBytes bytes) {
  assert(count > 0);
  if (!empty() && end_ != base_offset) clear();
  const std::size_t charge = bytes.size() + kOverheadBytes;
  if (charge > budget_.capacity_bytes_) {
    clear();
    return;
  }
  evict_until_fits(charge);
  budget_.used_bytes_ += charge;
  if (empty()) begin_ = base_offset;
  end_ = base_offset + count;
  index_.push_back(budget_.by_age_.insert(
      budget_.by_age_.end(), {this, {base_offset, base_offset + count, std::move(bytes)}}));
}

void TailCache::set_view(const SharedBytes& stored, Offset base_offset,
                         std::vector<SharedBytes> view) {
  TailCacheBudget::Entry* const entry = find_entry(base_offset);
  if (entry == nullptr || entry->batch.bytes.data() != stored.data() || !entry->batch.view.empty())
    return;
  const std::size_t charge = view_charge(view);
  if (stored.size() + kOverheadBytes + charge > budget_.capacity_bytes_) return;
  entry->batch.view = std::move(view);
  budget_.used_bytes_ += charge;
  evict_until_fits(0);
}

void TailCache::evict_until_fits(std::size_t bytes) {
  while (budget_.used_bytes_ + bytes > budget_.capacity_bytes_)
    budget_.by_age_.front().owner->pop_oldest();
}

const CachedBatch* TailCache::find(Offset offset) const {
  const TailCacheBudget::Entry* const entry = find_entry(offset);
  return entry == nullptr ? nullptr : &entry->batch;
}

// With many partitions, the entries and the bytes of one are scattered, so each is a cache miss.
batch::Runs TailCache::run(Offset offset, Offset end, std::size_t max_bytes,
                           batch::Form form) const {
  constexpr std::size_t kPrefetchedEntries = 12, kPrefetchedBatches = 3;
  const auto may_copy = [form](const SharedBytes& bytes) {
    return form == batch::Form::kPacked && bytes.size() < kMinSharedBytes;
  };
  const std::size_t first = position_of(offset);
  std::size_t last = first, copied_bytes = 0;
  for (std::size_t bytes = 0, prefetched = first; last < batches(); ++last) {
    while (++prefetched < std::min(last + kPrefetchedEntries, batches()))
      __builtin_prefetch(&index_[prefetched]->batch);
    --prefetched;
    const CachedBatch& cached = index_[last]->batch;
    bytes += cached.bytes.size();
    if (cached.end_offset > end || (bytes > max_bytes && last > first)) break;
    if (may_copy(cached.bytes)) copied_bytes += cached.bytes.size();
    __builtin_prefetch(cached.bytes.data());
  }
  batch::RunWriter found(form);
  for (std::size_t at = first; at < last; ++at) {
    if (at + kPrefetchedBatches < last) {
      const SharedBytes& later = index_[at + kPrefetchedBatches]->batch.bytes;
      prefetch(later.span().first(may_copy(later) ? later.size() : batch::kHeaderBytes));
    }
    const SharedBytes& stored = index_[at]->batch.bytes;
    if (may_copy(stored) && batch::is_packable(stored.data())) {
      if (found.room().size() < stored.size())
        found.use(SharedBytes::allocate(std::min(copied_bytes, kCopyBufferBytes)));
      found.copy(stored.data());
    } else {
      found.share(stored);
    }
    if (may_copy(stored)) copied_bytes -= stored.size();
  }
  return found.take();
}

std::size_t TailCache::position_of(Offset offset) const {
  if (offset < begin_ || offset >= end_) return batches();
  // Each step of the search is a likely cache miss. Batches of equal length need none.
  const std::size_t guess = (offset - begin_) * batches() / (end_ - begin_);
  const CachedBatch& guessed = index_[guess]->batch;
  if (guessed.base_offset <= offset && offset < guessed.end_offset) return guess;
  const auto found = std::partition_point(index_.begin(), index_.end(), [&](const auto& entry) {
    return entry->batch.end_offset <= offset;
  });
  return static_cast<std::size_t>(found - index_.begin());
}

TailCacheBudget::Entry* TailCache::find_entry(Offset offset) const {
  const std::size_t at = position_of(offset);
  return at == batches() ? nullptr : &*index_[at];
}

void TailCache::drop_below(Offset start) {
  while (!empty() && index_.front()->batch.end_offset <= start) pop_oldest();
}

void TailCache::truncate(Offset from) {
  while (!empty() && index_.back()->batch.end_offset > from) pop_newest();
}

void TailCache::pop_oldest() {
  begin_ = index_.front()->batch.end_offset;
  release(index_.front());
  index_.pop_front();
}

void TailCache::pop_newest() {
  end_ = index_.back()->batch.base_offset;
  release(index_.back());
  index_.pop_back();
}

void TailCache::release(TailCacheBudget::Entries::iterator entry) {
  budget_.used_bytes_ -=
      entry->batch.bytes.size() + kOverheadBytes + view_charge(entry->batch.view);
  budget_.by_age_.erase(entry);
}

}  // namespace andyx::server
