// Drops the rows of deleted generations when tables of the log column family are rewritten. Any
// thread.
#pragma once

#include <rocksdb/compaction_filter.h>

#include <mutex>
#include <set>

#include "storage/keys.h"

namespace andyx::storage {

class DeadGenerationFilter final : public rocksdb::CompactionFilter {
 public:
  // Declares all other generations in [lowest, highest] dead. That never becomes wrong, because a
  // generation is not used twice.
  void keep_only(Generation lowest, Generation highest, const std::set<Generation>& living) {
    const std::lock_guard lock(mutex_);
    lowest_ = lowest;
    highest_ = highest;
    living_ = living;
  }

  const char* Name() const override { return "andyx-dead-generations"; }
  bool Filter(int, const rocksdb::Slice& key, const rocksdb::Slice&, std::string*,
              bool*) const override {
    const auto batch = decode_batch_key(key.ToStringView());
    const std::lock_guard lock(mutex_);
    return batch && lowest_ <= batch->generation && batch->generation <= highest_ &&
           !living_.contains(batch->generation);
  }

 private:
  mutable std::mutex mutex_;
  Generation lowest_ = 1, highest_ = 0;
  std::set<Generation> living_;
};

}  // namespace andyx::storage
