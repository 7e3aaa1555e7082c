// Decides whether a node without a controller must assume that the cluster works without it.
//
// Such an isolated node would never learn that its mains were replaced, so its clients must look
// elsewhere. However, it cannot tell a network partition from a power loss of the others, in which
// case it is all that the clients have. It therefore keeps serving whatever it can.
//
// A pure state machine for one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "server/core/cluster/introduction.h"

namespace andyx::server {

class NodeIsolation {
 public:
  // The node is isolated once all probes have suggested it for `patience_ms`.
  explicit NodeIsolation(std::uint64_t patience_ms) : patience_ms_(patience_ms) {}

  // Takes a round of probes of all members. Returns true if the clients must be disconnected, which
  // recurs every `patience_ms`, because they can come back and new ones can arrive.
  [[nodiscard]] bool probed(const Image& image, const std::vector<Sighting>& sightings,
                            std::uint64_t now_ms);
  // Ends the isolation. Call it instead of probed() while the node has a controller.
  void reset();

  // Returns whether the last round has found a node that may work without this one.
  bool has_candidates() const { return due_ms_.has_value(); }
  // Returns the brokers that may have taken over, or nothing if the node is not isolated.
  const std::vector<NodeId>& successors() const { return successors_; }

 private:
  std::uint64_t patience_ms_;
  std::optional<std::uint64_t> due_ms_;
  std::vector<NodeId> successors_;
};

}  // namespace andyx::server
