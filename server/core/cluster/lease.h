// The time during which a node may assume that it is still the main of its partitions. A response
// to a heartbeat extends it, but only for those who have applied the metadata that the controller
// had then. Pure; not thread-safe. Times are milliseconds of BOOTTIME.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>

#include "server/core/metadata/image.h"

namespace andyx::server {

class Lease {
 public:
  void extend(Position tail, std::uint64_t until_ms) {
    std::uint64_t& end_ms = ends_[tail];
    end_ms = std::max(end_ms, until_ms);
    if (ends_.size() > kMaxExtensions) ends_.erase(ends_.begin());
  }

  void revoke() { ends_.clear(); }

  // Returns when the lease ends for an image at position `applied`, or 0 if there is none.
  std::uint64_t end_ms(Position applied) const {
    auto later = ends_.upper_bound(applied);
    return later == ends_.begin() ? 0 : (--later)->second;
  }

 private:
  // More than the heartbeats of the longest session. Dropping one can only shorten the lease.
  static constexpr std::size_t kMaxExtensions = 128;

  std::map<Position, std::uint64_t> ends_;
};

}  // namespace andyx::server
