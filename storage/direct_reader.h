// Reads long ranges of a segment past the page cache, which takes far less CPU time than filling
// the cache and copying from it. Linux; any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "protocol/base/shared_bytes.h"

namespace andyx::storage {

class DirectReader {
 public:
  // If the file cannot be opened, nothing is suitable.
  DirectReader(const std::string& path, std::uint64_t file_bytes);
  ~DirectReader();
  DirectReader(const DirectReader&) = delete;
  DirectReader& operator=(const DirectReader&) = delete;

  // Returns false if the page at `position` is cached, or if the cache is the better way.
  bool suits(std::uint64_t position, std::uint64_t file_bytes) const;
  bool is_uncached(std::uint64_t position) const;  // false if that is unknown
  // Returns nothing if it fails. An ordinary read can then tell why.
  SharedBytes read(std::uint64_t begin, std::size_t size);

 private:
  const int fd_;
  // The mapping is never read. It only lets mincore() look at the page cache.
  const std::size_t mapped_bytes_;
  void* const mapped_;
  std::atomic<std::uint64_t> read_bytes_{0}, read_us_{0};
};

}  // namespace andyx::storage
