#include "storage/iterator_pool.h"

#include <algorithm>
#include <utility>

namespace andyx::storage {
namespace {

constexpr std::size_t kMaxIdleIterators = 32;

}  // namespace

IteratorPool::Lease IteratorPool::take(rocksdb::DB& db, rocksdb::ReadOptions options, Region region,
                                       std::string_view end) {
  std::unique_ptr<Entry> entry = take_idle(region);
  entry->region = region;
  entry->end = end;
  entry->end_slice = entry->end;
  if (!entry->iterator || !entry->iterator->Refresh().ok()) {
    options.iterate_upper_bound = &entry->end_slice;
    entry->iterator.reset(db.NewIterator(options, region.family));
  }
  return {*this, std::move(entry)};
}

// An iterator of another region is moved only if a new one would displace it anyway.
std::unique_ptr<IteratorPool::Entry> IteratorPool::take_idle(Region region) {
  const std::scoped_lock lock(mutex_);
  const auto newest = std::ranges::find(idle_.rbegin(), idle_.rend(), region, &Entry::region);
  auto found = newest == idle_.rend() ? idle_.end() : std::prev(newest.base());
  if (found == idle_.end() && idle_.size() == kMaxIdleIterators &&
      idle_.front()->region.family == region.family)
    found = idle_.begin();
  if (found == idle_.end()) {
    auto created = std::make_unique<Entry>();
    created->clears = clears_;
    return created;
  }
  std::unique_ptr<Entry> taken = std::move(*found);
  idle_.erase(found);
  return taken;
}

// Destroying an iterator can wait for RocksDB's mutex, so that happens after ours is released.
void IteratorPool::give_back(std::unique_ptr<Entry> entry) {
  if (!entry->iterator->status().ok()) return;
  std::unique_ptr<Entry> oldest;
  const std::scoped_lock lock(mutex_);
  if (entry->clears != clears_) {
    oldest = std::move(entry);
    return;
  }
  if (idle_.size() == kMaxIdleIterators) {
    oldest = std::move(idle_.front());
    idle_.erase(idle_.begin());
  }
  idle_.push_back(std::move(entry));
}

void IteratorPool::clear() {
  std::vector<std::unique_ptr<Entry>> idle;
  const std::scoped_lock lock(mutex_);
  idle.swap(idle_);
  ++clears_;
}

}  // namespace andyx::storage
