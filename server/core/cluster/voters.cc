#include "server/core/cluster/voters.h"

#include <algorithm>
#include <tuple>

#include "server/core/metadata/metadata_peer.h"

namespace andyx::server {
namespace {

class Policy {
 public:
  Policy(const std::vector<MetadataNode>& nodes, const std::vector<raft::PeerId>& voters,
         const std::vector<raft::PeerId>& learners, raft::PeerId self, std::int64_t now_ms,
         const ZoneMap& zones)
      : nodes_(nodes),
        voters_(voters),
        learners_(learners),
        self_(self),
        now_ms_(now_ms),
        zones_(zones) {}

  std::optional<VoterChange> next() const {
    if (auto change = learner_to_remove()) return change;
    if (auto change = ended_life_to_remove()) return change;
    if (voters_.size() < wanted()) {
      // From one voter to three at once: two would be worse than one.
      if (ready().size() + voters_.size() >= wanted() || voters_.size() % 2 == 0) {
        if (auto change = promotion()) return change;
      }
    } else if (voters_.size() > wanted()) {
      if (auto change = demotion()) return change;
    } else if (has_bad_voter() || can_improve_spread()) {
      if (auto change = promotion()) return change;
    }
    if (auto change = learner_to_add()) return change;
    // A removal does not wait for a replacement, which may be offline.
    const auto must_go = [this](const MetadataNode& node) {
      return node.leaving && is_voter(node.peer);
    };
    return std::ranges::any_of(nodes_, must_go) ? demotion() : std::nullopt;
  }

 private:
  using Kind = VoterChange::Kind;

  const MetadataNode* find(raft::PeerId id) const {
    const auto found = std::ranges::find(nodes_, id, &MetadataNode::peer);
    return found == nodes_.end() ? nullptr : &*found;
  }
  bool is_voter(raft::PeerId peer) const {
    return std::ranges::find(voters_, peer) != voters_.end();
  }
  bool is_learner(raft::PeerId peer) const {
    return std::ranges::find(learners_, peer) != learners_.end();
  }
  bool away_for_long(const MetadataNode& node) const {
    return !node.alive && now_ms_ - node.away_since_ms >= kReplaceVoterMs;
  }
  // 3: not of the cluster any more; 2: leaving; 1: away for long, or draining; 0: a good one.
  int badness(raft::PeerId id) const {
    const MetadataNode* node = find(id);
    if (node == nullptr) return 3;
    if (node->leaving) return 2;
    return away_for_long(*node) || node->draining ? 1 : 0;
  }
  bool has_bad_voter() const {
    return std::ranges::any_of(voters_, [this](raft::PeerId voter) { return badness(voter) > 0; });
  }

  // Returns the nodes of the voters that are not about to be replaced.
  std::vector<NodeId> good_voters() const {
    std::vector<NodeId> good;
    for (const raft::PeerId voter : voters_) {
      if (badness(voter) == 0) good.push_back(node_of(voter));
    }
    return good;
  }
  // Returns true if a learner should replace a voter from a zone with more voters. The exchange is
  // not urgent, so it waits until all voters are online.
  bool can_improve_spread() const {
    const auto online = [this](raft::PeerId id) { return find(id) != nullptr && find(id)->alive; };
    std::vector<NodeId> candidates;
    for (const raft::PeerId learner : ready()) candidates.push_back(node_of(learner));
    return std::ranges::all_of(voters_, online) && zones_.can_improve(good_voters(), candidates);
  }
  // Returns the number of voters that the zones allow. With zones of 3, 1 and 1 nodes, for example,
  // five voters would lose their majority together with the first zone, and three would not.
  std::size_t max_voters() const {
    if (zones_.empty()) return kMaxVoters;
    std::vector<NodeId> staying;
    for (const MetadataNode& node : nodes_) {
      if (!node.draining && !node.leaving) staying.push_back(node_of(node.peer));
    }
    const bool only_three = zones_.majority_can_survive(staying, 3) &&
                            !zones_.majority_can_survive(staying, kMaxVoters);
    return only_three ? 3 : kMaxVoters;
  }

  std::size_t wanted() const {
    const auto staying = std::ranges::count(nodes_, false, &MetadataNode::leaving);
    const std::size_t most = std::min(static_cast<std::size_t>(staying), max_voters());
    const std::size_t odd = most % 2 == 1 || most == 0 ? most : most - 1;
    return std::max<std::size_t>(odd, 1);
  }

  std::vector<raft::PeerId> ready() const {
    std::vector<raft::PeerId> ready;
    for (const raft::PeerId id : learners_) {
      const MetadataNode* node = find(id);
      if (node != nullptr && node->alive && node->caught_up && badness(id) == 0) {
        ready.push_back(id);
      }
    }
    return ready;
  }

  std::optional<VoterChange> learner_to_remove() const {
    for (const raft::PeerId learner : learners_) {
      if (find(learner) == nullptr) return VoterChange{Kind::kRemove, learner};
    }
    return std::nullopt;
  }
  // It never speaks again, so the majority of the others is the same with and without it.
  std::optional<VoterChange> ended_life_to_remove() const {
    for (const raft::PeerId voter : voters_) {
      const auto is_of_its_node = [voter](const MetadataNode& node) {
        return node_of(node.peer) == node_of(voter);
      };
      if (find(voter) == nullptr && std::ranges::any_of(nodes_, is_of_its_node) &&
          others_are_a_majority(voter)) {
        return VoterChange{Kind::kRemove, voter};
      }
    }
    return std::nullopt;
  }
  std::optional<VoterChange> learner_to_add() const {
    for (const MetadataNode& node : nodes_) {
      if (node.alive && !is_voter(node.peer) && !is_learner(node.peer)) {
        return VoterChange{Kind::kAddLearner, node.peer};
      }
    }
    return std::nullopt;
  }
  std::optional<VoterChange> promotion() const {
    const auto candidates = ready();
    if (candidates.empty()) return std::nullopt;
    const std::vector<NodeId> good = good_voters();
    const auto rank = [&](raft::PeerId id) {
      return std::tuple(zones_.sharing(node_of(id), good), id);
    };
    return VoterChange{Kind::kPromote, std::ranges::min(candidates, {}, rank)};
  }

  // Those alive, of themselves.
  bool others_are_a_majority(raft::PeerId without) const {
    const auto alive = std::ranges::count_if(voters_, [&](raft::PeerId id) {
      const MetadataNode* node = find(id);
      return id != without && node != nullptr && node->alive;
    });
    return static_cast<std::size_t>(alive) > (voters_.size() - 1) / 2;
  }

  // One that is gone, then one that is away or drains, then one in the zone with the most voters,
  // then the one with the highest id; the rest has to be a majority of itself that is alive.
  std::optional<VoterChange> demotion() const {
    const std::vector<NodeId> good = good_voters();
    const auto rank = [&](raft::PeerId id) {
      const bool offline = find(id) == nullptr || !find(id)->alive;
      return std::tuple(badness(id), offline, zones_.sharing(node_of(id), good), id != self_, id);
    };
    const raft::PeerId worst = *std::ranges::max_element(voters_, {}, rank);
    if (!others_are_a_majority(worst)) return std::nullopt;
    return VoterChange{find(worst) == nullptr ? Kind::kRemove : Kind::kDemote, worst};
  }

  const std::vector<MetadataNode>& nodes_;
  const std::vector<raft::PeerId>& voters_;
  const std::vector<raft::PeerId>& learners_;
  const raft::PeerId self_;
  const std::int64_t now_ms_;
  const ZoneMap& zones_;
};

}  // namespace

std::optional<VoterChange> next_voter_change(const std::vector<MetadataNode>& nodes,
                                             const std::vector<raft::PeerId>& voters,
                                             const std::vector<raft::PeerId>& learners,
                                             raft::PeerId self, std::int64_t now_ms,
                                             const ZoneMap& zones) {
  return Policy(nodes, voters, learners, self, now_ms, zones).next();
}

}  // namespace andyx::server
