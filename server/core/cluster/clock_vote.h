// Decides which time a node uses if the clocks of a cluster disagree. A clock is represented by its
// offset from this node's boot time, which is constant until the clock is set. Pure; any thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <optional>
#include <utility>
#include <vector>

#include "protocol/base/ids.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

// Fewer nodes cannot outvote a clock.
inline constexpr std::size_t kMinClockVoters = 3;

// Returns whether an operator has given up all other nodes, so that `self` cannot expect a
// confirmation of its clock. That includes the nodes that have not registered since the metadata
// was recovered, whose group is the time of the recovery.
inline bool are_others_given_up(const Image& image, NodeId self) {
  for (const NodeRecord& node : image.nodes) {
    const bool is_given_up =
        node.replaceable || node.left_behind || std::cmp_less(node.registered_us, image.group);
    if (node.id != self && !is_given_up) return false;
  }
  return true;
}

struct ClockVote {
  std::size_t voters = 0;  // this node, and the nodes that it has asked
  TimeUs own_us = 0;
  std::vector<TimeUs> others_us{};  // of those that have responded
  TimeUs tolerance_us = 0;
  std::optional<TimeUs> agreed_us{};  // earlier, by this node or by one that has responded

  // Returns a clock that most voters agree with, which no further response can change.
  std::optional<TimeUs> winner() const { return winner_among(voters); }

  // Returns the confirmed time if no other node responds, or nothing if there is none.
  std::optional<TimeUs> outcome() const {
    if (const auto won = winner()) return won;
    if (agreed_us || others_us.empty()) return agreed_us;
    const std::size_t responding = others_us.size() + 1;
    if (const auto won = winner_among(responding); won || responding < kMinClockVoters) return won;
    std::vector<TimeUs> all = others_us;
    all.push_back(own_us);
    std::ranges::sort(all);
    return all[all.size() / 2];
  }

  bool has_majority(TimeUs clock_us) const { return 2 * votes_for(clock_us) > voters; }

 private:
  std::size_t votes_for(TimeUs clock_us) const {
    const auto agrees = [&](TimeUs other_us) {
      return std::abs(other_us - clock_us) <= tolerance_us;
    };
    return static_cast<std::size_t>(std::ranges::count_if(others_us, agrees)) +
           (agrees(own_us) ? 1 : 0);
  }

  // Prefers this node's own clock.
  std::optional<TimeUs> winner_among(std::size_t nodes) const {
    const auto wins = [&](TimeUs clock_us) { return 2 * votes_for(clock_us) > nodes; };
    if (wins(own_us)) return own_us;
    const auto found = std::ranges::find_if(others_us, wins);
    return found == others_us.end() ? std::nullopt : std::optional(*found);
  }
};

}  // namespace andyx::server
