#include "server/core/metadata/discarded.h"

#include <algorithm>
#include <cassert>

namespace andyx::server {

void DiscardedRanges::add(DiscardedRange range) {
  assert(range.epoch != 0 && range.from < range.to);
  auto known = std::ranges::find(ranges_, range.epoch, &DiscardedRange::epoch);
  if (known == ranges_.end()) known = ranges_.insert(known, range);
  known->from = std::min(known->from, range.from);
  const Offset messages = std::max(known->to, range.to) - known->from;
  known->to = known->from + std::min(messages, kMaxMessagesPerRange);
  if (ranges_.size() <= kMaxRanges) return;
  const Offset oldest = (ranges_[0].to - ranges_[0].from) + (ranges_[1].to - ranges_[1].from);
  ranges_.erase(ranges_.begin());
  ranges_.front() = {.epoch = 0, .from = 0, .to = oldest};
}

bool DiscardedRanges::covers(DiscardedRange range) const {
  DiscardedRanges merged = *this;
  merged.add(range);
  return merged == *this;
}

std::uint64_t DiscardedRanges::count() const {
  std::uint64_t messages = 0;
  for (const DiscardedRange& range : ranges_) messages += range.to - range.from;
  return messages;
}

}  // namespace andyx::server
