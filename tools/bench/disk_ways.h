// How fast a disk takes data that has to be durable, in every way that a log could write it: what
// one of them reaches is no limit while another one is faster. Blocks the calling thread.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "protocol/base/error.h"

namespace andyx::bench {

struct DiskWay {
  const char* name;  // as in reports
  const char* text;
  std::size_t writers = 1;  // each with its own writes under way
  bool own_files = false;   // else all write to one
  bool direct = false;      // past the page cache
  bool overwrites = false;  // blocks that the file has already
  bool overlaps = false;    // what comes next is written during a sync
  bool allocates = false;   // the file's blocks, beforehand
  bool queues = false;      // all writes of a sync at once, by io_uring
  double bytes_per_s = 0;   // as found
};

// The fastest one first. Files of up to 512 MB, which are removed. Ways that the kernel or the file
// system do not offer are left out. kIo, kDiskFull.
Result<std::vector<DiskWay>> compare_disk_ways(const std::string& directory, double seconds_each);

}  // namespace andyx::bench
