// Finds few nodes that explain a set of bad links. Pure; any thread.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "protocol/base/ids.h"

namespace andyx::server {

using BadLinks = std::map<NodeId, std::set<NodeId>>;  // Each link is listed at both of its ends.

struct Culprit {
  NodeId node = 0;
  std::set<NodeId> peers{};  // the other ends of the links that it explains
  bool is_tied = false;      // This or an earlier choice could have been the other end of a link.
};

// Repeatedly selects the node with the most remaining links, and of those the highest `rank(node)`.
std::vector<Culprit> cover_links(BadLinks left, const auto& rank) {
  std::vector<NodeId> nodes;
  for (const auto& [node, peers] : left) nodes.push_back(node);
  std::ranges::sort(nodes, std::greater(), rank);
  std::vector<Culprit> culprits;
  for (bool is_tied = false; !nodes.empty();) {
    const NodeId node = std::ranges::max(nodes, {}, [&](NodeId id) { return left[id].size(); });
    std::set<NodeId> peers = std::exchange(left[node], {});
    for (const NodeId peer : peers) {
      is_tied = is_tied || left[peer].size() == peers.size();
      left[peer].erase(node);
    }
    culprits.push_back({node, std::move(peers), is_tied});
    std::erase_if(nodes, [&](NodeId id) { return left[id].empty(); });
  }
  return culprits;
}

}  // namespace andyx::server
