// What a node knows about its wall clock. ClockWatch writes it, and any thread can read it. Check
// it before you read the clock, because a confirmation can change the time.
#pragma once

#include <atomic>
#include <cstddef>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"

namespace andyx::server {

struct ClockStatus {
  // While this is false, no other node has confirmed the time, so nothing expires.
  std::atomic<bool> is_trusted{true};
  // The clock is unconfirmed, and a node that has responded has a different time.
  std::atomic<bool> is_disputed{false};
  // The clock has been unconfirmed for longer than an ordinary start takes.
  std::atomic<bool> is_overdue{false};
  // How far the clock is ahead of the other nodes, or 0 if it is within the tolerance.
  std::atomic<TimeUs> error_us{0};

  // These return the retriable kNotInSync, which clients of every protocol and release wait out.
  Status check_undisputed() const {
    if (!is_disputed) return {};
    return fail(ErrorCode::kNotInSync,
                "the node's clock is unconfirmed, because it disagrees with the only other node "
                "that responds",
                "Correct the wrong clock, or start another node.");
  }
  Status check_confirmed() const {
    if (is_trusted) return {};
    if (Status undisputed = check_undisputed(); !undisputed) return undisputed;
    return fail(ErrorCode::kNotInSync,
                "the node's clock is unconfirmed, because no other node responds",
                "Start another node. If all others are permanently lost, run andyx-cli cluster "
                "replace NODE --accept-data-loss for each of them.");
  }
  // Fails unless a partition with this many replicas may store the time. A sole replica has to
  // work without other nodes, so only evidence against the clock stops it.
  Status check_append(std::size_t replicas) const {
    return replicas > 1 ? check_confirmed() : check_undisputed();
  }
};

}  // namespace andyx::server
