// What the source files of SubscriptionCore share. No other file includes this one.
#pragma once

#include <algorithm>
#include <vector>

#include "server/core/subscription/subscription_core.h"

namespace andyx::server {

inline std::uint64_t saturating_sub(std::uint64_t from, std::uint64_t amount) {
  return from - std::min(from, amount);
}

// One call of take().
struct SubscriptionCore::Take {
  const Batch& batch;
  Now now;
  StreamTable::Offer offer;
  std::vector<DeliveredRange>& out;
  std::size_t first_range;  // of this take in `out`
  Taken taken = {};

  Offset end() const { return std::min(batch.base_offset + batch.count, batch.limit); }
  bool full() const {
    return out.size() - first_range >= kMaxRangesPerTake ||
           taken.redeliveries >= kMaxRedeliveriesPerTake;
  }
};

}  // namespace andyx::server
