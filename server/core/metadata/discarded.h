// Acknowledged messages of one partition that failovers discarded. Several nodes can report the
// same loss, so the reports are kept as ranges and merged. Values; usable from any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "protocol/base/ids.h"

namespace andyx::server {

// The offsets [from, to), of which the main of `epoch` may have acknowledged any.
struct DiscardedRange {
  MainEpoch epoch = 0;
  Offset from = 0;
  Offset to = 0;

  bool operator==(const DiscardedRange&) const = default;
};

class DiscardedRanges {
 public:
  // Ranges beyond this number are summed up in one with epoch 0, the oldest first.
  static constexpr std::size_t kMaxRanges = 16;
  // Limits each range, so that a false claim by a producer cannot make a sum overflow.
  static constexpr Offset kMaxMessagesPerRange = Offset{1} << 32U;

  DiscardedRanges() = default;
  // Restores what ranges() returned.
  explicit DiscardedRanges(std::vector<DiscardedRange> ranges) : ranges_(std::move(ranges)) {}

  // Merges `range`, which must not be empty, with the known range of the same epoch.
  void add(DiscardedRange range);
  // Returns whether add() has nothing to change.
  [[nodiscard]] bool covers(DiscardedRange range) const;
  // Returns an upper bound for the number of acknowledged messages that were discarded.
  [[nodiscard]] std::uint64_t count() const;
  [[nodiscard]] const std::vector<DiscardedRange>& ranges() const { return ranges_; }

  bool operator==(const DiscardedRanges&) const = default;

 private:
  std::vector<DiscardedRange> ranges_;  // in the order in which they were first reported
};

}  // namespace andyx::server
