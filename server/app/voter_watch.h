// Connects a node's Raft peer with its VoterWait: logs for which nodes the voters wait, and tells
// the peer which ones it may give up. It also starts the pulse at the feature level that has it.
//
// Thread: the control loop, which it must outlive.
#pragma once

#include <cstdint>
#include <vector>

#include "protocol/net/loop.h"
#include "raft/core/types.h"
#include "server/broker/loop/node.h"
#include "server/core/cluster/introduction.h"

namespace andyx::server {

class VoterWatch {
 public:
  VoterWatch(Node& node, net::Loop& loop) : node_(node), loop_(loop) {}

  void image(const Image& image);
  // Call it for every round of probes while there is no controller.
  void probed(const std::vector<Sighting>& sightings);

 private:
  void update(const std::vector<raft::PeerId>& awaited, const std::vector<Sighting>& sightings);

  Node& node_;
  net::Loop& loop_;
  bool is_pulsing_ = false;
  bool is_asking_ = false;  // for the status of the peer
  std::vector<NodeId> logged_;
  std::uint64_t log_again_ms_ = 0;
};

}  // namespace andyx::server
