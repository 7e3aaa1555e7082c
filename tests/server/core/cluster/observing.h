// The observations of a node in tests that are not about verdicts.
#pragma once

#include "server/core/cluster/observations.h"

namespace andyx::server::test {

// The node has reached its peers. A ping to each is in flight, so it is unknown whether they still
// run.
inline std::vector<PeerObservation> reached_peers(const Image& image, const ObserverRing& ring,
                                                  NodeId node) {
  std::vector<PeerObservation> peers;
  peers.reserve(kMaxObservers);
  for (const NodeId peer : ring.observed_by(node))
    peers.push_back({peer, image.find_node(peer)->incarnation, true, 400});
  return peers;
}

}  // namespace andyx::server::test
