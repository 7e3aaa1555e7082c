// Reuses RocksDB's iterators. A new one has to open each table and to search its index, which costs
// more than reading 100 KB of batches. One that was last used nearby still has those blocks.
//
// An idle iterator keeps memtables and tables from being freed, so the owner must call clear()
// whenever RocksDB has replaced any. Any thread.
#pragma once

#include <rocksdb/db.h>

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace andyx::storage {

class IteratorPool {
  struct Entry;

 public:
  // Gives its iterator back when it is destroyed, which must happen before the database is closed.
  class Lease {
   public:
    Lease(IteratorPool& pool, std::unique_ptr<Entry> entry)
        : pool_(pool), entry_(std::move(entry)) {}
    Lease(Lease&&) = default;
    Lease& operator=(Lease&&) = delete;
    ~Lease() {
      if (entry_) pool_.give_back(std::move(entry_));
    }

    rocksdb::Iterator& operator*() const { return *entry_->iterator; }
    rocksdb::Iterator* operator->() const { return entry_->iterator.get(); }

   private:
    IteratorPool& pool_;
    std::unique_ptr<Entry> entry_;
  };

  // Identifies keys that are likely to be in the same tables.
  struct Region {
    rocksdb::ColumnFamilyHandle* family = nullptr;
    std::uint32_t number = 0;

    bool operator==(const Region&) const = default;
  };

  // Returns an iterator that sees all earlier writes, and ends before the key `end`. It must be
  // positioned. Do not seek again after an error. `options` must be the same in all calls.
  Lease take(rocksdb::DB& db, rocksdb::ReadOptions options, Region region, std::string_view end);
  // Destroys the idle iterators, and the others when they are given back.
  void clear();

 private:
  struct Entry {
    Region region;
    std::uint64_t clears = 0;  // of the pool, when this was taken
    std::string end;
    rocksdb::Slice end_slice;  // RocksDB keeps its address
    std::unique_ptr<rocksdb::Iterator> iterator;
  };

  std::unique_ptr<Entry> take_idle(Region region);
  void give_back(std::unique_ptr<Entry> entry);

  std::mutex mutex_;
  std::vector<std::unique_ptr<Entry>> idle_;  // at most kMaxIdleIterators, the oldest first
  std::uint64_t clears_ = 0;
};

}  // namespace andyx::storage
