// A node's access to the object store. It has its own threads, so that a slow store delays no read
// from the disks. Thread-safe; owned by Node.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include "server/broker/source/chunk_cache.h"
#include "server/broker/source/fair_turns.h"
#include "server/core/metadata/image.h"
#include "server/runtime/done.h"

namespace andyx::server {

struct RemoteStorage {
  RemoteStorage(std::unique_ptr<ObjectStore> opened, std::uint64_t memory_limit_bytes)
      : buffer_bytes(object_buffer_bytes(memory_limit_bytes)),
        threads(std::clamp<unsigned>(buffer_bytes / (4 * limits::kMiB), 2, 16)),
        store(std::move(opened)) {}

  void stop() {
    store->cancel();
    read_turns.stop();
    block_turns.stop();
    readers.stop();
    cache.stop();
  }

  const std::size_t buffer_bytes;
  const unsigned threads;
  const std::unique_ptr<ObjectStore> store;
  ChunkCache cache{*store, buffer_bytes, threads};
  ReadPool readers{threads, 100'000, "andyx-remote"};
  FairTurns read_turns{threads};                             // see TieredReads
  FairTurns block_turns{buffer_bytes / (3 * limits::kMiB)};  // see BlockTurn
  // Fills a replica that is not open yet from its RestoreSource, and calls `done` on any thread.
  std::function<void(std::shared_ptr<const Topic>, std::uint32_t partition, StatusDone done)>
      restore_replica;
  // Returns the progress of that work for people, or an empty string. Does not block.
  std::function<std::string(TopicId)> describe_restore;
};

}  // namespace andyx::server
