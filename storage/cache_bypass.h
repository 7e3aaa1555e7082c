// What goes past the page cache. At hundreds of MB/s the cache costs more than the disk: a new page
// for every 4 KiB, a copy, and a write-back of scattered pages. It pays only for what is read
// later, and consumers that keep up are served from the tail cache. So large rounds go past it,
// unless somebody is reading from storage; and their batches are read past it once.
//
// Pure; one thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "storage/keys.h"

namespace andyx::storage {

class CacheBypass {
 public:
  // Whether the next round is to be written past the cache.
  bool takes_round(std::uint64_t bytes, std::size_t batches);
  // [from, to) of that file is, behind all that was before.
  void wrote(FileNumber file, std::uint64_t from, std::uint64_t to);
  // Whether that batch is to be read past the cache.
  bool holds(const Place& place) const;
  // The same, and it is read now.
  bool takes_read(const Place& place);
  void forget(FileNumber file) { files_.erase(file); }

 private:
  struct Uncached {
    std::map<std::uint64_t, std::uint64_t> begins;  // of stretches, by their ends
    std::uint64_t written_bytes = 0, read_bytes = 0;
  };

  std::map<FileNumber, Uncached> files_;
  std::uint64_t wanted_bytes_ = 0;  // as readers have taken of late: they will want as much again
};

}  // namespace andyx::storage
