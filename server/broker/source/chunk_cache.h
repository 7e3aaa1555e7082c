// Downloads and verifies the indexes and blocks of chunks, and keeps them within a number of bytes,
// including the downloads in progress. Concurrent readers share one download.
//
// A block is *wanted* until its reader has passed it, or has not returned for ten seconds. The
// other blocks are evicted first. Readers of many partitions check spare_blocks() before they
// begin a download, so that it does not evict a block that is still needed.
//
// A reader gives up after a few seconds, but its download continues. A failed download is repeated
// after a growing delay, during which its readers get the same error. The whole store counts as
// unavailable only if several chunks have failed in a row. Most readers then fail immediately.
//
// Thread-safe. index() and block() block, so a loop must not call them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include "protocol/net/threads.h"
#include "server/broker/source/unreadable_objects.h"
#include "server/core/backup/chunk_index.h"
#include "server/objects/object_store.h"
#include "server/runtime/read_pool.h"

namespace andyx::server {

class ChunkCache {
 public:
  using Index = std::shared_ptr<const ChunkIndex>;

  ChunkCache(ObjectStore& store, std::size_t capacity_bytes, unsigned threads);
  void stop() {
    prefetchers_.stop();
    loaders_.stop();
  }
  // Makes readers wait for as long as a download takes, and repeat a failed one immediately. Call
  // it before the first one.
  void wait_without_limit() { has_time_limit_ = false; }

  // Returns the index of the span's last chunk.
  Result<Index> index(const ChunkSpan& span);
  Result<SharedBytes> block(const ChunkIndex& index, const ChunkBlock& block);
  // These return the same if that needs no waiting, and otherwise null or no bytes.
  Result<Index> cached_index(const ChunkSpan& span);
  Result<SharedBytes> cached_block(const ChunkIndex& index, const ChunkBlock& block);
  // These start a download. They return false if half of the cache is already wanted.
  bool prefetch(const ChunkSpan& span);
  bool prefetch(const ChunkIndex& index, const ChunkBlock& block);
  // Adds the index of a chunk that is being uploaded.
  void add(const Index& index);

  // Notes that a reader no longer needs the blocks just before `offset`.
  void pass(PartitionId folder, Offset offset);
  // Returns how many consecutive blocks before `offset` were each requested while the previous one
  // was still here. The result is 0 if a reader returns too late for prefetching to pay off.
  std::uint32_t streak_before(PartitionId folder, Offset offset) const;
  // Returns how many more blocks of the largest usual size can become wanted.
  std::size_t spare_blocks();

  UnreadableObjects& unreadable() { return unreadable_; }
  const UnreadableObjects& unreadable() const { return unreadable_; }

 private:
  struct Key {
    PartitionId folder = 0;
    Offset to = 0;  // the end of a block, or 0 for an index
    ObjectId chunk{};
    auto operator<=>(const Key&) const = default;
  };
  struct Value {
    Index index{};
    SharedBytes block{};
  };
  struct Entry {
    Key key;
    Offset from = 0;  // of a block
    std::size_t bytes = 0;
    net::Instant wanted_until{};  // the maximum during a download
    std::uint32_t streak = 0, failures = 0;
    bool is_loading = false, is_overdue = false;
    std::optional<net::Instant> deadline{};  // is set when the first reader begins to wait
    net::Instant retry_at{};
    std::optional<Result<Value>> value{};
  };
  using EntryPtr = std::shared_ptr<Entry>;
  using Lock = std::unique_lock<std::mutex>;
  struct Request {
    Key key;
    ChunkSpan chunk{};
    ChunkBlock block{};  // empty for an index
  };

  static Request request_for(const ChunkSpan& chunk, const ChunkBlock& block = {});
  Result<Value> find_or_load(const Request& request);
  bool start_prefetch(const Request& request);
  Result<Value> wait_for(Lock& lock, Entry& entry);
  void fill(Lock& lock, const Request& request, Entry& entry);
  Result<std::optional<SharedBytes>> get(std::string_view folder, const ChunkSpan& chunk,
                                         std::optional<ByteRange> range);
  Result<Value> load_index(const ChunkSpan& span);
  Result<Value> load_block(const ChunkSpan& chunk, const ChunkBlock& block);

  // The callers of these hold the mutex.
  std::optional<Result<Value>> find(const Key& key);
  EntryPtr reserve(const Request& request);
  void finish(Entry& entry, Result<Value> value);
  void note_failure(const ObjectId& chunk, const Error& error);
  const Entry* block_ending_at(PartitionId folder, Offset offset) const;
  void advance_clock();
  void place(Entry& entry, std::size_t bytes, net::Instant wanted_until);
  void evict();

  ObjectStore& store_;
  const std::size_t capacity_bytes_, chunks_for_outage_;
  mutable std::mutex mutex_;
  net::Condition loaded_;
  std::map<Key, EntryPtr> entries_;
  std::set<std::pair<net::Instant, Key>> eviction_order_;  // by Entry::wanted_until
  net::Instant now_;
  std::size_t bytes_ = 0, wanted_bytes_ = 0;  // the second as of now_, and only of blocks
  std::multiset<ObjectId> overdue_;           // the chunk of each overdue download
  std::set<ObjectId> failed_in_a_row_;        // at most chunks_for_outage_
  // While the store fails, a few readers try it, and the others fail immediately.
  std::optional<Error> outage_;
  unsigned downloads_ = 0;
  net::Instant next_probe_;
  bool has_time_limit_ = true;
  UnreadableObjects unreadable_;
  ReadPool loaders_, prefetchers_;
};

}  // namespace andyx::server
