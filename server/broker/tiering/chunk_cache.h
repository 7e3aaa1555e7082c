// Downloads and verifies the indexes and blocks of chunks, and keeps the most recently used ones
// within a number of bytes. Concurrent readers share one download. A reader gives up after a few
// seconds, and immediately during an outage, but its download continues.
//
// Thread: any but a loop, because the calls block.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include "protocol/net/threads.h"
#include "server/broker/tiering/unreadable_objects.h"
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
  // Makes readers wait for as long as a download takes. Call it before the first one.
  void wait_without_limit() { has_time_limit_ = false; }

  // Returns the index of the span's last chunk.
  Result<Index> index(const ChunkSpan& span);
  Result<SharedBytes> block(const ChunkIndex& index, const ChunkBlock& block);
  bool has(const ChunkIndex& index, const ChunkBlock& block) const;
  // Starts a download. Returns false if half of the cache already waits for readers.
  bool prefetch(const Index& index, const ChunkBlock& block);
  // Adds the index of a chunk that is being uploaded.
  void add(const Index& index);
  const UnreadableObjects& unreadable() const { return unreadable_; }

 private:
  using Key = std::pair<ObjectId, std::uint64_t>;  // with the block's position
  struct Value {
    Index index{};
    SharedBytes block{};
  };
  struct Entry {
    std::list<Key>::iterator use;
    std::size_t bytes = 0;
    bool is_loading = false, is_unread = false;
    std::optional<Result<Value>> value;
  };
  using Load = std::function<Result<Value>()>;

  Result<Value> find_or_load(const Key& key, const Load& load);
  void fill(std::unique_lock<std::mutex>& lock, const Key& key, Entry& entry, const Load& load);
  std::shared_ptr<Entry> touch(const Key& key);
  void resize(Entry& entry, std::size_t bytes, bool is_unread);
  void erase(Key key);
  Result<std::optional<SharedBytes>> get(const std::string& key, std::optional<ByteRange> range);
  void note_outcome(const ChunkSpan& chunk, const Result<Value>& value);
  Result<Value> load_index(const ChunkSpan& span);
  Result<Value> load_block(const ChunkSpan& chunk, const ChunkBlock& block);

  ObjectStore& store_;
  const std::size_t capacity_bytes_;
  mutable std::mutex mutex_;
  net::Condition loaded_;
  std::map<Key, std::shared_ptr<Entry>> entries_;
  std::list<Key> uses_;  // the least recent one first
  std::size_t bytes_ = 0, unread_bytes_ = 0;
  // While the store fails, a few readers try it, and the others fail immediately.
  std::optional<Error> outage_;
  unsigned downloads_ = 0;
  net::Instant next_probe_;
  bool has_time_limit_ = true;
  UnreadableObjects unreadable_;
  ReadPool loaders_, prefetchers_;
};

}  // namespace andyx::server
