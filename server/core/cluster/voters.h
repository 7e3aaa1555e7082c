// Which nodes vote on the metadata: an odd number up to five, replaced when they are away for long.
// Their number falls only when nodes are removed from the cluster. Every node of the metadata role
// that is no voter is a learner, ready to take over. A peer whose node began another life
// (metadata_peer.h) is as one of a node that is gone. The voters are spread over the zones, and
// there are three instead of five if only that lets a majority survive the loss of any zone. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "raft/core/types.h"
#include "server/core/metadata/zone_map.h"

namespace andyx::server {

inline constexpr std::int64_t kReplaceVoterMs = 60'000;  // away for so long
inline constexpr std::size_t kMaxVoters = 5;

struct MetadataNode {
  raft::PeerId peer = 0;
  bool alive = false;
  bool draining = false;
  bool caught_up = false;          // its Raft peer has applied (nearly) all
  std::int64_t away_since_ms = 0;  // when it is not alive
  bool leaving = false;            // it is removed from the cluster as soon as it is not a voter
};

struct VoterChange {
  enum class Kind : std::uint8_t {
    kAddLearner,
    kPromote,  // a learner becomes a voter
    kDemote,   // a voter becomes a learner
    kRemove,   // of either
  };
  Kind kind = Kind::kAddLearner;
  raft::PeerId peer = 0;

  bool operator==(const VoterChange&) const = default;
};

// The next change of the Raft group, or none. `nodes`: all that are registered with the metadata
// role; `self` leads, and is the last to go.
std::optional<VoterChange> next_voter_change(const std::vector<MetadataNode>& nodes,
                                             const std::vector<raft::PeerId>& voters,
                                             const std::vector<raft::PeerId>& learners,
                                             raft::PeerId self, std::int64_t now_ms,
                                             const ZoneMap& zones = {});

}  // namespace andyx::server
