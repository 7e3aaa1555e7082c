// Keeps a peer that has restarted from helping to elect a leader that lacks committed entries. Its
// disk may have returned to an earlier state, so its own log proves nothing. Every voter without a
// leader reveals its last entry and its pulse (pulse_source.h) in the pre-vote. This peer helps to
// elect only the most recent of those logs, and only if one of these conditions holds:
//
// - Every majority has two voters that it has heard, so one of those has an intact disk.
// - A whole majority keeps up with the newest pulse, so its voters have failed together.
// - A voter's pulse keeps up and is both bare and its latest, so no majority continued without it.
//
// A pure state machine for one thread. The host drops it when the peer has caught up or leads.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "raft/core/types.h"

namespace andyx::raft {

class ElectionGuard {
 public:
  using LogPosition = std::pair<Term, Index>;  // of the last entry; the greater one is more recent

  // If no voter has a pulse, as below feature level 6, the wait ends this long after the start.
  static constexpr std::uint64_t kWaitWithoutPulseMs = 10'000;

  // A voter that sends no pre-vote for `silence_ms` counts as failed again.
  ElectionGuard(PeerId self, Pulse own, std::uint64_t silence_ms, std::uint64_t now_ms)
      : self_(self), own_pulse_(own), silence_ms_(silence_ms), started_ms_(now_ms) {}

  // Returns whether the core may see the message. Call it for every message. `conf` must include
  // all committed changes of the membership in this peer's log.
  bool admits(const Message& message, LogPosition own, const ConfState& conf, std::uint64_t now_ms);
  // Returns whether the message proves that the log has everything that earlier leaders committed.
  static bool has_caught_up(const Message& message, LogPosition own);

  // Counts an awaited voter as heard, because its store is lost or an operator has accepted the
  // loss. Its log is still respected if it appears.
  void give_up(PeerId voter) { given_up_.insert(voter); }
  // Returns the missing voters if the others are a majority that only this guard holds back.
  std::vector<PeerId> awaited(LogPosition own, const ConfState& conf, std::uint64_t now_ms) const;

 private:
  struct Report {
    LogPosition log;
    Pulse pulse;
    std::uint64_t heard_ms = 0;
  };

  bool is_running(const Report& report, std::uint64_t now_ms) const {
    return now_ms < report.heard_ms + silence_ms_;
  }
  bool may_elect(LogPosition candidate, const ConfState& conf, std::uint64_t now_ms) const;
  bool may_elect_among(LogPosition candidate, const std::vector<PeerId>& voters,
                       std::uint64_t now_ms) const;

  PeerId self_;
  Pulse own_pulse_;
  std::uint64_t silence_ms_, started_ms_;
  // The transport limits the number of peers.
  std::map<PeerId, Report> reports_;
  std::set<PeerId> given_up_;
};

}  // namespace andyx::raft
