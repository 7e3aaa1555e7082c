// A disk that outlives the node that writes to it: a shard behind a face
// that a node may close, and another one open later. What is submitted while it is held back is
// lost when its node is killed.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "storage/storage_shard.h"
#include "tests/storage/support/memory_shard.h"
#include "tests/storage/support/test_batches.h"

namespace andyx::server::testing {

class KeptDisk {
 public:
  // What the node has done since it opened the disk.
  struct Counts {
    std::atomic<std::size_t> read_bytes = 0;  // of batches
    std::atomic<std::size_t> row_bytes = 0;   // of the submitted keys and values
    std::atomic<storage::Format> format = storage::Format::kOldestWritten;  // as last requested
  };

  explicit KeptDisk(std::unique_ptr<storage::StorageShard> kept = storage::open_memory_shard({}))
      : shard_(std::move(kept)) {}

  std::unique_ptr<storage::StorageShard> open();
  // Until release(), or for ever when the node is killed meanwhile.
  void hold();
  void release();
  std::size_t held();  // groups
  void release_one();  // the oldest of them
  // While it is full it refuses at once whatever is submitted; what is held back is taken already.
  void fill(bool full);
  // Changes a byte of the batch that holds `offset`; in memory only.
  void damage(storage::LogId log, Offset offset);
  std::size_t refused();  // groups, since it was opened
  const Counts& counts() const;
  storage::StorageShard& shard() { return *shard_; }

 private:
  class Face;
  // Outlive the shard, whose writer may still have results for them.
  std::vector<std::shared_ptr<Face>> faces_;
  std::shared_ptr<Face> face_;
  std::unique_ptr<storage::StorageShard> shard_;
};

}  // namespace andyx::server::testing
