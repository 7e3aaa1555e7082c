// The most recent batches of a partition in memory, so that consumers and readers at the tail cost
// no disk read. All caches of a loop share one TailCacheBudget: over its bytes the oldest batch of
// any partition goes first, so every partition keeps the same stretch of time. One thread (the
// loop); the budget must outlive its caches.
//
// A cache holds a run of offsets without gaps. It knows nothing of committed: the shell shows
// readers only what is below. Charged are the batch's bytes and a fixed overhead, not its slab:
// batches that would pin a much larger slab are copied out of it before they get here
// (limits::kMinPinShare).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/batch/runs.h"

namespace andyx::server {

struct CachedBatch {
  Offset base_offset = 0;
  Offset end_offset = 0;
  SharedBytes bytes;
  // The batch in the other protocol's format. Empty until a reader has converted it.
  std::vector<SharedBytes> view{};
};

class TailCache;

class TailCacheBudget {
 public:
  explicit TailCacheBudget(std::size_t capacity_bytes) : capacity_bytes_(capacity_bytes) {}
  TailCacheBudget(const TailCacheBudget&) = delete;
  TailCacheBudget& operator=(const TailCacheBudget&) = delete;

  std::size_t capacity_bytes() const { return capacity_bytes_; }
  std::size_t used_bytes() const { return used_bytes_; }

 private:
  friend class TailCache;
  struct Entry {
    TailCache* owner;
    CachedBatch batch;
  };
  using Entries = std::list<Entry>;

  std::size_t capacity_bytes_;
  std::size_t used_bytes_ = 0;
  Entries by_age_;  // oldest first, of all caches
};

class TailCache {
 public:
  static constexpr std::size_t kOverheadBytes =
      128;  // of one batch: its entry, its place in the index

  explicit TailCache(TailCacheBudget& budget) : budget_(budget) {}
  ~TailCache() { clear(); }
  TailCache(const TailCache&) = delete;
  TailCache& operator=(const TailCache&) = delete;

  // Adds the batch behind the last one; after a gap the older ones are dropped first. A batch over
  // the whole budget is not kept. May evict batches of any cache of the budget.
  void append(Offset base_offset, std::uint32_t count, SharedBytes bytes);

  // The batch that holds `offset`; null when it is not here. Valid until the next append or
  // set_view on any cache of the budget, truncate or clear. The next one is
  // find(batch->end_offset).
  const CachedBatch* find(Offset offset) const;

  // Returns the batches from the one that holds `offset`, as far as they end at or below `end` and
  // fit into `max_bytes`. The first one may be larger. Only small batches are packed, because that
  // copies them.
  batch::Runs run(Offset offset, Offset end, std::size_t max_bytes,
                  batch::Form form = batch::Form::kStored) const;

  // Keeps `view` with the batch `stored`, which starts at `base_offset`, and charges it to the
  // budget. Does nothing if that batch is no longer cached or already has a view, or if the two
  // exceed the budget. Like append(), it may evict batches of any cache, including this batch.
  void set_view(const SharedBytes& stored, Offset base_offset, std::vector<SharedBytes> view);

  void drop_below(Offset start);  // drops batches that end there or below
  void truncate(Offset from);     // drops batches that end above `from`
  void clear() { truncate(0); }

  bool empty() const { return index_.empty(); }
  std::size_t batches() const { return index_.size(); }
  Offset first_offset() const { return empty() ? kNoOffset : begin_; }

 private:
  // Returns batches() if no batch holds the offset.
  std::size_t position_of(Offset offset) const;
  TailCacheBudget::Entry* find_entry(Offset offset) const;
  void evict_until_fits(std::size_t bytes);
  void pop_oldest();
  void pop_newest();
  void release(TailCacheBudget::Entries::iterator entry);

  Offset begin_ = 0, end_ = 0;  // of its batches, so that a miss touches none of them
  TailCacheBudget& budget_;
  std::deque<TailCacheBudget::Entries::iterator> index_;  // ascending offsets
};

}  // namespace andyx::server
