// Keeps the drain or removal of a node from leaving the cluster without a controller. A node is
// removed only after it has given up its vote. A node that has just failed still counts as online,
// so each step first waits for new heartbeats from the nodes that it depends on.
//
// Pure. It belongs to the control loop, and lasts as long as this node is the controller.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "protocol/base/error.h"
#include "server/core/cluster/voters.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

class Departures {
 public:
  // Succeeds if the removal of `node` may be proposed. Returns kOverloaded while it is being
  // prepared, which continues as long as the call is repeated, and kNotInSync if it is unsafe.
  Status prepare_removal(const Image& image, NodeId node, std::int64_t now_ms);
  bool is_leaving(NodeId node) const { return removals_.contains(node); }

  // Records a heartbeat of a node that could be the controller, and has applied `version`.
  void heartbeat(NodeId node, Position version);
  // Takes the Raft group's voters and its next change, and returns whether to make that change now.
  // Must not be called while another change is in flight.
  bool review(const Image& image, const std::vector<raft::PeerId>& voters,
              const std::optional<VoterChange>& change);
  // Forgets the removals that are no longer requested.
  void tick(std::int64_t now_ms);

 private:
  // The nodes that have reported `version` or a later one since the roll call started.
  struct RollCall {
    Position version = 0;
    std::set<NodeId> present{};
  };
  enum class Verdict : std::uint8_t { kPending, kSafe, kUnsafe };
  struct Removal {
    RollCall roll_call;
    std::int64_t requested_ms = 0;
    Verdict verdict = Verdict::kPending;
  };

  Verdict verdict_without_raft(const Image& image, const Removal& removal) const;

  std::map<NodeId, Removal> removals_;  // at most one for each registered node
  std::optional<VoterChange> planned_;
  RollCall roll_call_;  // for `planned_`
};

}  // namespace andyx::server
