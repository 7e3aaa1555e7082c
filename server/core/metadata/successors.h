// Chooses new mains. For apply_*.cc only.
#pragma once

#include <algorithm>
#include <tuple>
#include <vector>

#include "server/core/metadata/image.h"
#include "server/core/replication/record_rules.h"

namespace andyx::server {

// Spreads the mains that leave a node: to the members of the set that lead the fewest by then.
class Successors {
 public:
  Successors(const Image& image, NodeId away_from, std::vector<NodeId> avoid)
      : image_(image), away_from_(away_from), avoid_(std::move(avoid)), loads_(image.loads.all()) {}

  // A main that nobody reaches removes its followers from the in-sync set before it is replaced.
  void consider_eligible() { considers_eligible_ = true; }

  // Elects one, and says whether there was one.
  bool elect(ReplicationRecord& record) {
    const ReplicaMember* best = nullptr;
    for (const ReplicaMember& member : record.replicas) {
      if (may_lead(record, member) &&
          (best == nullptr || better(record, member.node, best->node))) {
        best = &member;
      }
    }
    if (best == nullptr) return false;
    const NodeId node = best->node;
    if (!elect_main(record, node)) return false;
    ++mains_of(node);
    return true;
  }

 private:
  bool may_lead(const ReplicationRecord& record, const ReplicaMember& member) const {
    const bool is_complete =
        record.is_in_sync(member.node) || (considers_eligible_ && record.is_eligible(member.node));
    return member.node != away_from_ && member.alive && is_complete &&
           std::ranges::find(avoid_, member.node) == avoid_.end();
  }
  bool better(const ReplicationRecord& record, NodeId one, NodeId other) {
    const auto rank = [&](NodeId id) {
      const auto node = image_.find_node(id);
      return std::tuple(node->verdict != NodeVerdict::kHealthy, node->demoted_by_operator,
                        !record.is_in_sync(id), node->draining, mains_of(id));
    };
    return rank(one) < rank(other);
  }
  std::uint32_t& mains_of(NodeId node) {
    auto at = lower_bound_of_node(loads_, node, &NodeLoad::node);
    if (at == loads_.end() || at->node != node) at = loads_.insert(at, {.node = node});
    return at->mains;
  }

  const Image& image_;
  const NodeId away_from_;
  const std::vector<NodeId> avoid_;
  bool considers_eligible_ = false;
  // The image changes meanwhile, but only the elections of this object may affect its choices.
  std::vector<NodeLoad> loads_;
};

}  // namespace andyx::server
