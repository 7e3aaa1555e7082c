// The offsets that a partition has skipped to keep the versions of keys unique (key_versions.h).
// There can be trillions of them, so no count of messages may include them. Ranges below the start
// of the log are kept, because a consumer group's offset can be there. A value; any thread.
#pragma once

#include <algorithm>
#include <cassert>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "protocol/base/ids.h"
#include "server/core/base/range_map.h"

namespace andyx::server {

class SkippedOffsets {
 public:
  static constexpr std::size_t kMaxRanges = 256;  // Beyond this, the oldest one is forgotten.

  // Adds [from, to), and forgets what is above it, because that is no longer in the log.
  void add(Offset from, Offset to) {
    assert(from < to);
    cut(from);
    if (!ranges_.empty() && ranges_.back().last + 1 == from)
      ranges_.back().last = to - 1;
    else
      ranges_.push_back({from, to - 1});
    if (ranges_.size() > kMaxRanges) ranges_.erase(ranges_.begin());
  }

  // Forgets the offsets from `end` on.
  void cut(Offset end) { ranges_ = below(end); }

  // Returns the ranges, or their parts, that are below `end`, in ascending order.
  std::vector<OffsetRange> below(Offset end) const {
    std::vector<OffsetRange> found;
    for (const OffsetRange& range : ranges_) {
      if (range.first < end) found.push_back({range.first, std::min(range.last, end - 1)});
    }
    return found;
  }

  // Counts the offsets in [from, to) that were not skipped.
  std::uint64_t others_in(Offset from, Offset to) const {
    std::uint64_t others = to - std::min(from, to);
    for (const OffsetRange& range : ranges_) {
      const Offset first = std::max(from, range.first), end = std::min(to, range.last + 1);
      if (first < end) others -= end - first;
    }
    return others;
  }

  bool empty() const { return ranges_.empty(); }
  bool operator==(const SkippedOffsets&) const = default;

 private:
  std::vector<OffsetRange> ranges_;
};

}  // namespace andyx::server
