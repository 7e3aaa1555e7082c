// Derives the sizes of a node's caches and buffers from `memory-limit`. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "server/base/config.h"

namespace andyx::server {

inline constexpr std::uint64_t kMinMemoryLimitBytes = 128'000'000;

// Returns the configured limit. If that is 0, it returns half of the machine's memory or three
// quarters of the cgroup's limit, whichever is less, but at least kMinMemoryLimitBytes.
std::uint64_t memory_limit_bytes(const Config& config);

// Returns how much of the limit the cache of the storage index may take.
std::size_t index_cache_bytes(const Config& config);

// The buffers into which batches are decompressed.
struct ScratchMemory {
  std::size_t small_bytes = 0;  // each thread can keep a buffer of this size
  std::size_t large_count = 0;  // the number of larger ones at a time
};
ScratchMemory scratch_memory(const Config& config);

// Returns how much of the limit the requests and responses of clients may take.
std::size_t client_memory_bytes(const Config& config);

}  // namespace andyx::server
