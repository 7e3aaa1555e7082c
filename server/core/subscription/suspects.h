// How a message that ends consumers is told from its neighbours. What a consumer held when it ended
// waits again, uncounted: any of it may be to blame. What the next one held when it ended, too, is
// suspected, and goes alone to a consumer that holds nothing else. Ends over a suspect count as
// failed deliveries, so that it becomes a dead letter; the others are acquitted then.
//
// A part of SubscriptionCore. Pure; one thread.
#pragma once

#include <cstdint>
#include <optional>

#include "server/core/base/range_map.h"
#include "server/core/subscription/key_order.h"

namespace andyx::server {

class Suspects {
 public:
  struct Doubt {
    std::uint32_t ends = 0;  // of consumers that held it: 1, or 2 of a suspect
    TimeUs first_delivered_us = 0;
    bool operator==(const Doubt&) const = default;
  };

  void consumer_ended() { tested_ = 0; }
  // It held `range`, which becomes its first part with one history. False: that is a suspect, and
  // was alone.
  bool doubt(OffsetRange& range, TimeUs first_delivered_us);
  void suspect(Offset offset, TimeUs first_delivered_us);
  void trust(Offset first, Offset last);
  // For redelivery. False: it is no suspect.
  bool wait(const OffsetRange& range);
  // Returns the first suspect in `range`, or kNoOffset.
  Offset first_suspect(const OffsetRange& range) const;
  // The next to be delivered, with nothing of its key before it.
  std::optional<Offset> next(const KeyOrder* keys) const;
  void delivered(Offset offset);
  bool tested_enough() const;
  RangeMap<Nothing> acquit();  // all; those that waited
  template <typename Visit>
  void drop(Offset first, Offset last, Visit&& visit) {
    waiting_.cut(first, last, visit);
    doubts_.cut(first, last);
  }

  const RangeMap<Doubt>& doubts() const { return doubts_; }
  const RangeMap<Nothing>& waiting() const { return waiting_; }
  Offset last_delivered() const { return last_delivered_; }  // while it is a suspect

 private:
  RangeMap<Doubt> doubts_;
  RangeMap<Nothing> waiting_;  // of these: suspects, each alone
  Offset last_delivered_ = kNoOffset;
  std::uint64_t tested_ = 0;  // how many were delivered since a consumer ended
};

}  // namespace andyx::server
