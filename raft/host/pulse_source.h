// The leader's side of the pulse, a counter that rises at a fixed interval and across terms. Every
// peer that has the committed entries stores it, so that election_guard.h can tell voters that have
// failed together from an outdated disk. It rises only after a majority has stored it, and only in
// a group of three or more voters.
//
// A pure state machine for one thread. It lasts for one term.
#pragma once

#include <cstdint>
#include <map>

#include "raft/core/types.h"

namespace andyx::raft {

class PulseSource {
 public:
  // `own` is the leader's stored pulse, and `first_index` is that of an entry of its term.
  PulseSource(PeerId self, Pulse own, Index first_index, std::uint64_t interval_ms,
              std::uint64_t now_ms);

  // Records the pulse that a peer, or the leader itself, has stored durably.
  void stored(PeerId peer, Pulse pulse);
  bool is_due(std::uint64_t now_ms) const { return now_ms >= due_ms_; }
  // Raises the pulse if it may. It remains due while no majority has stored the current one.
  void raise(const ConfState& conf, Index commit, std::uint64_t now_ms);
  // Returns what a peer should store whose log is committed up to `commit`; the number 0 for none.
  Pulse pulse_for(PeerId peer, Index commit) const;

 private:
  struct Holder {
    Pulse stored;
    // A peer that was absent must not claim that the group depends on it.
    bool had_previous = false;
  };

  Pulse current_;
  Index required_;  // a peer gets the current pulse only if its log is committed this far
  std::uint64_t interval_ms_, due_ms_;
  std::map<PeerId, Holder> holders_;  // the members that have responded in this term
};

}  // namespace andyx::raft
