// Decides how far soft retention may delete, although the positions of readers are stored in
// different places and are read at different times. If one reader takes over from another between
// two such reads, both can appear to be absent. A deletion is therefore only a candidate until
// positions that were read after its choice permit it too.
//
// Pure; one thread. All times come from one monotonic clock.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "protocol/base/ids.h"

namespace andyx::server {

class DeletionCandidate {
 public:
  struct Groups {
    Offset needed = 0;             // the lowest offset that a Kafka group has not read
    std::uint64_t queried_ns = 0;  // when the query started
  };

  // Returns the offset below which messages may be deleted now, which is at least `start`.
  // `deletable` is what the partition itself permits now. `groups` is empty if they are unknown.
  Offset decide(Offset start, Offset deletable, std::optional<Groups> groups,
                std::uint64_t now_ns) {
    if (groups) deletable = std::min(deletable, groups->needed);
    end_ = std::min(end_, deletable);
    if (!groups) return start;
    if (end_ <= start) {
      end_ = deletable;
      chosen_ns_ = now_ns;
    }
    return groups->queried_ns > chosen_ns_ ? std::max(start, std::exchange(end_, 0)) : start;
  }

 private:
  Offset end_ = 0;  // there is no candidate unless this is above the start of the log
  std::uint64_t chosen_ns_ = 0;
};

}  // namespace andyx::server
