// What goes past the page cache. At hundreds of MB/s the cache costs more than the disk: a new page
// for every 4 KiB, a copy, and a write-back of scattered pages. It pays only for what is read
// later, and consumers that keep up are served from the tail cache. So large rounds go past it,
// unless a reader follows a growing log in storage.
//
// Pure; one thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>

namespace andyx::storage {

class CacheBypass {
 public:
  // Whether the next round is to be written past the cache.
  bool takes_round(std::uint64_t bytes, std::size_t batches);
  // Counts a read from a log that is still being written.
  void followed(std::uint64_t bytes);

 private:
  std::uint64_t wanted_bytes_ = 0;  // as readers have taken of late: they will want as much again
};

// Returns whether a file should be read through the cache from now on, after direct reads of
// `read_bytes` have taken `read_us`. That pays if it is read repeatedly from a slow or busy disk.
bool is_worth_caching(std::uint64_t file_bytes, std::uint64_t read_bytes, std::uint64_t read_us);

}  // namespace andyx::storage
