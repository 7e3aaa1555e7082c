// Who a node is among the Raft peers of the metadata. A peer that has lost its store has forgotten
// its votes and what it had confirmed, and never speaks again: its node begins the next *life* as
// another peer, with an empty store, which the group takes in like that of a new node. So the id of
// a peer is made of node and life; in the first life it is the node's.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <vector>

#include "raft/core/types.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

// For a node whose metadata are not those of the cluster.
inline constexpr const char* kRejoinAdvice =
    "Stop that node, run andyx-server metadata rejoin so that it fetches the "
    "metadata from the other nodes, and start it again. It keeps its messages";

constexpr raft::PeerId peer_of(NodeId node, std::uint32_t life) {
  return raft::PeerId{life} << 32 | node;
}
inline raft::PeerId peer_of(const NodeRecord& node) { return peer_of(node.id, node.peer_life); }

constexpr NodeId node_of(raft::PeerId peer) { return static_cast<NodeId>(peer); }

// The node that has this peer now; null: it is gone, or began another life.
inline std::shared_ptr<const NodeRecord> node_with(const Image& image, raft::PeerId peer) {
  auto node = image.find_node(node_of(peer));
  return node && peer_of(*node) == peer ? node : nullptr;
}

// Of these peers, by id, without those whose node has begun another life.
inline std::vector<NodeId> nodes_of(const std::vector<raft::PeerId>& peers, const Image& image) {
  std::vector<NodeId> nodes;
  for (const raft::PeerId peer : peers) {
    if (node_with(image, peer) || !image.find_node(node_of(peer))) nodes.push_back(node_of(peer));
  }
  std::ranges::sort(nodes);
  return nodes;
}

}  // namespace andyx::server
