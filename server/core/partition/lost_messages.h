// Which messages of a partition are gone from every copy: they were damaged on the disk, and nobody
// has them any more. How many, and where the first of them were. A value; kept as a row of small
// state on each copy.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/error.h"
#include "server/core/base/range_map.h"

namespace andyx::server {

class LostMessages {
 public:
  static constexpr std::size_t kMaxRanges = 64;

  // Those of [from, to) that are not known yet; over kMaxRanges, whatever is behind them counts as
  // not known. False: all were.
  bool add(Offset from, Offset to);

  // Removes [from, to), all of which have been counted.
  void remove(Offset from, Offset to);

  // The log ends there now: what lies behind is given to others.
  void cut(Offset end);

  std::uint64_t count() const { return count_; }
  const std::vector<OffsetRange>& ranges() const { return ranges_; }  // ascending, the lowest ones

  std::string encode() const;
  static Result<LostMessages> decode(std::string_view row);  // kCorrupt

 private:
  std::uint64_t count_ = 0;
  std::vector<OffsetRange> ranges_;
};

}  // namespace andyx::server
