// Decides which time a node uses if the clocks of a cluster disagree. A clock is represented by its
// offset from this node's boot time, which is constant until the clock is set. Pure; any thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <optional>
#include <vector>

#include "protocol/base/ids.h"

namespace andyx::server {

struct ClockVote {
  std::size_t voters = 0;  // this node, and the nodes that it has asked
  TimeUs own_us = 0;
  std::vector<TimeUs> others_us{};  // of those that have responded
  TimeUs tolerance_us = 0;

  // Returns a clock that a majority agrees with, preferably this node's own.
  std::optional<TimeUs> winner() const {
    if (has_majority(own_us)) return own_us;
    const auto found =
        std::ranges::find_if(others_us, [this](TimeUs each) { return has_majority(each); });
    return found == others_us.end() ? std::nullopt : std::optional(*found);
  }

  bool has_majority(TimeUs clock_us) const {
    const auto agrees = [&](TimeUs other_us) {
      return std::abs(other_us - clock_us) <= tolerance_us;
    };
    const auto votes = std::ranges::count_if(others_us, agrees) + (agrees(own_us) ? 1 : 0);
    return 2 * static_cast<std::size_t>(votes) > voters;
  }
};

}  // namespace andyx::server
