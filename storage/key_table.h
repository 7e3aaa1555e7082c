// An immutable file of sorted key rows. It is a tree that is written from the leaves up. The
// reference to a block has its checksum and, for a leaf, its Bloom filter. The catalog has the
// reference to the root, so opening a table reads nothing, and a wrong file is always detected.
//
// Thread: any, except for the writer. The file system must outlive these objects.
#pragma once

#include <rocksdb/file_system.h>

#include <array>
#include <atomic>
#include <compare>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"

namespace andyx::storage {

struct StoredKey {
  std::uint64_t index = 0;  // the id of one build of one log's index; never 0, and never reused
  std::uint64_t high = 0, low = 0;
  std::uint64_t version = 0;  // twice the offset, plus 1 for a tombstone

  Offset offset() const { return version / 2; }
  bool is_tombstone() const { return version % 2 != 0; }
  bool has_key_of(const StoredKey& other) const {
    return high == other.high && low == other.low && index == other.index;
  }
  auto operator<=>(const StoredKey&) const = default;
};
inline constexpr StoredKey kAfterAllKeys{.index = UINT64_MAX};

// These two are stored as they are in memory.
struct KeyBlockRef {
  StoredKey first{};
  std::uint64_t position = 0;
  std::uint32_t checksum = 0;
  std::uint16_t bytes = 0, level = 0;      // Leaves have level 0.
  std::array<std::uint64_t, 20> filter{};  // 10 bits for each row of a leaf
};
struct KeyTableSummary {
  std::uint64_t number = 0, rows = 0, bytes = 0, sample_count = 0;
  KeyBlockRef root{};
  std::array<StoredKey, 64> samples{};  // evenly spaced, to estimate how many rows are obsolete
};

// Keeps inner blocks, each in the one slot that its address selects. Leaves are left to the kernel.
class KeyBlockCache {
 public:
  struct Block {
    std::uint64_t table = 0, position = 0;
    std::size_t count = 0;
    std::array<KeyBlockRef, 20> children{};
  };

  explicit KeyBlockCache(std::size_t bytes) : max_blocks_(1 + (bytes / sizeof(Block))) {}

  std::shared_ptr<const Block> find(std::uint64_t table, std::uint64_t position);
  void insert(std::shared_ptr<const Block> block);
  std::size_t bytes() const;

 private:
  std::shared_ptr<const Block>& slot(std::uint64_t table, std::uint64_t position);

  const std::size_t max_blocks_;
  mutable std::mutex mutex_;
  std::vector<std::shared_ptr<const Block>> slots_;  // empty until the first use
  std::size_t blocks_ = 0;
};

struct KeyTable {
  // Opens the file that `summary` describes.
  Status open(rocksdb::FileSystem& fs);
  // Reads the last leaf that does not start after `target`, or else the first one. Returns the
  // first row of the next leaf, or kAfterAllKeys. With `uses_filter`, `rows` can be left empty if
  // the leaf does not have the key. Every error is kCorrupt.
  Result<StoredKey> read_leaf(const StoredKey& target, bool uses_filter, KeyBlockCache& cache,
                              std::vector<StoredKey>& rows) const;

  std::string path;
  KeyTableSummary summary{};
  std::unique_ptr<rocksdb::FSRandomAccessFile> file{};
  // A table can be as small as one bad sector, which looks like an outage that never ends. It
  // counts as corrupt if all of its reads have failed for this long.
  std::int64_t patience_ms = 0;
  mutable std::atomic<std::uint64_t> failing_since_ns{0};
};

class KeyTableWriter {
 public:
  // Creates the table's file when there is something to write, and fills in its summary.
  KeyTableWriter(rocksdb::FileSystem& fs, KeyTable& table) : fs_(fs), table_(table) {}

  void add(const StoredKey& row);  // in ascending order
  Status status() const;
  // Syncs the file and opens the table, unless it has no rows.
  Status finish();

 private:
  void end_leaf();
  void end_inner_block(std::size_t level);
  void append_block(KeyBlockRef block, const void* data, std::size_t bytes);
  void write_buffer();

  rocksdb::FileSystem& fs_;
  KeyTable& table_;
  std::unique_ptr<rocksdb::FSWritableFile> file_;
  rocksdb::IOStatus status_;
  std::string buffer_;
  std::vector<StoredKey> leaf_;
  std::vector<KeyBlockCache::Block> parents_;  // the incomplete parent of each level's blocks
  std::uint64_t sample_stride_ = 1;
};

}  // namespace andyx::storage
