// Measures the packet loss of one link. Two pings a second are too few for that, so a ping that
// needed a retransmission starts a series of small pings, each after the response to the previous
// one. Series repeat while the loss lasts, and the retransmission timeouts bound their rate.
//
// A pure state machine for one thread.
#pragma once

#include <algorithm>
#include <cstdint>

#include "server/core/cluster/observations.h"

namespace andyx::server {

class LossMeter {
 public:
  // Starts a series. Returns false if one is running.
  [[nodiscard]] bool begin() {
    if (left_ > 0) return false;
    left_ = kPingsPerSeries;
    lost_ = 0;
    return true;
  }

  // Takes the result of a ping of the series. Returns whether another one must be sent.
  [[nodiscard]] bool pinged(bool was_retransmitted, std::uint64_t now_ms) {
    if (left_ == 0) return false;
    lost_ += was_retransmitted ? 1 : 0;
    if (--left_ > 0) return true;
    previous_ = lost_;
    ended_ms_ = now_ms;
    return previous_ >= kLossyPings / 2 && begin();
  }

  // Ends the series, because the link has failed, which is another kind of fault.
  void abandon(std::uint64_t now_ms) {
    previous_ = lost_pings(now_ms);
    ended_ms_ = now_ms;
    left_ = 0;
  }

  // Returns how many pings of a recent series needed a retransmission.
  std::uint32_t lost_pings(std::uint64_t now_ms) const {
    return std::max(left_ > 0 ? lost_ : 0, now_ms < ended_ms_ + kValidMs ? previous_ : 0);
  }

 private:
  static constexpr std::uint64_t kValidMs =
      5'000;  // A single series must not suffice for a verdict.

  std::uint32_t left_ = 0, lost_ = 0, previous_ = 0;
  std::uint64_t ended_ms_ = 0;
};

}  // namespace andyx::server
