// How memory-limit is divided. The cache of recent messages has tail-cache-bytes. The index cache
// gets 1/32 of the limit (4 MiB to 1 GiB). An object store adds a cache of 1 MiB blocks and upload
// buffers, each with 1/16 (at most 256 MiB).
//
// Two thirds of what the caches leave are for requests and responses. Kafka groups, transactional
// ids and schemas, with up to 1/32 (at least 32 MiB) for parsed schemas, reduce that room. The rest
// is for the storage engine, the metadata and the state of partitions, subscriptions and
// connections, which are not counted. Message ids can take 1/16 of the limit (at least 40 MiB)
// from that rest, and further ids reduce the room for requests. Large compressed batches are
// decompressed a few at a time.
#include "server/base/memory_limit.h"

#include <algorithm>

#include "protocol/batch/batch_format.h"
#include "server/base/process_info.h"

namespace andyx::server {

// The rest is left to the page cache, to socket buffers and to other programs.
std::uint64_t memory_limit_bytes(const Config& config) {
  if (config.memory_limit_bytes != 0) return config.memory_limit_bytes;
  std::uint64_t limit = machine_memory_bytes() / 2;
  if (const auto cgroup = cgroup_memory_limit()) limit = std::min(limit, *cgroup / 4 * 3);
  return std::max(limit, kMinMemoryLimitBytes);
}

std::size_t index_cache_bytes(const Config& config) {
  return std::clamp<std::uint64_t>(memory_limit_bytes(config) / 32, 4 * limits::kMiB,
                                   1'024 * limits::kMiB);
}

ScratchMemory scratch_memory(const Config& config) {
  const std::uint64_t limit = memory_limit_bytes(config);
  return {.small_bytes = std::min<std::uint64_t>(limit / 8 / config.cores, limits::kMaxBatchBytes),
          .large_count = limit / 7 / batch::kMaxKafkaRecordsBytes};
}

// Each event loop keeps one buffer in which it decompresses batches to verify them. A third of what
// remains is for the metadata, the storage engine and the allocator.
std::size_t client_memory_bytes(const Config& config) {
  const std::uint64_t limit = memory_limit_bytes(config);
  const std::uint64_t fixed =
      config.tail_cache_bytes + index_cache_bytes(config) +
      config.cores * scratch_memory(config).small_bytes +
      (config.object_store.url.empty() ? 0 : 2 * object_buffer_bytes(limit));
  return std::max((limit - std::min(fixed, limit)) / 3 * 2, limit / 4);
}

}  // namespace andyx::server
