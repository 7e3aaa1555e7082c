// Remembers when all copies of a log were known to be compacted up to which offset. The tombstones
// and markers below such an offset expire one tombstone retention later. Pure value.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/ids.h"
#include "server/core/base/future_times.h"

namespace andyx::server {

class CleanHistory {
 public:
  // Records that every copy is clean below `offset`. Entries that are close in time are merged,
  // which delays an expiry by up to an eighth of the retention. Returns false if nothing is new.
  bool add(Offset offset, TimeUs now_us, TimeUs retention_us);
  // Forgets what it knows above `offset`.
  void limit_to(Offset offset);
  // Replaces the times that have been in the future for the whole retention.
  void follow_clock(TimeUs now_us, TimeUs retention_us);

  Offset newest() const { return entries_.empty() ? 0 : entries_.back().offset; }
  // Returns the offset below which every copy has been clean for the whole retention.
  Offset expired(TimeUs now_us, TimeUs retention_us) const;

  std::string encode() const;
  // Returns an empty history if the row is malformed, which only delays the expiry.
  static CleanHistory decode(std::string_view row);

 private:
  struct Entry {
    Offset offset = 0;
    TimeUs time_us = 0;
  };

  std::vector<Entry> entries_;  // ascending
  FutureTimes future_times_;
};

}  // namespace andyx::server
