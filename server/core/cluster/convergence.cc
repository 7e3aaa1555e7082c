#include "server/core/cluster/convergence.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "protocol/base/injected_fault.h"
#include "protocol/base/limits.h"
#include "server/core/metadata/placement.h"
#include "server/core/metadata/zone_map.h"

namespace andyx::server {
namespace {

class Converger {
 public:
  Converger(const Image& image, const ClusterView& view, std::int64_t now_ms)
      : image_(image), view_(view), now_ms_(now_ms), zones_(image) {}

  Convergence run(std::size_t max_steps, bool restore_spread) {
    for (const Topic& topic : image_.topics_by_id) {
      for (const PartitionRecord& partition : topic.partitions()) {
        out_.moving += partition.joining != 0 || partition.moving_from != 0;
      }
    }
    // Moves between zones come last, so that missing replicas and drains get the free slots first.
    std::vector<std::pair<const Topic*, const PartitionRecord*>> badly_spread;
    for (const Topic& topic : image_.topics_by_id) {
      for (const PartitionRecord& partition : topic.partitions()) {
        if (out_.steps.size() >= max_steps) return std::move(out_);
        topic_ = &topic;
        partition_ = &partition;
        if (auto step = next()) {
          out_.steps.push_back(std::move(*step));
        } else if (!partition.assigned.empty()) {
          if (restore_spread && should_elect_preferred())
            out_.steps.emplace_back(elect(partition.assigned.front()));
        } else if (restore_spread && badly_spread.size() < limits::kMaxMoves && misplaced() != 0) {
          badly_spread.emplace_back(&topic, &partition);
        }
      }
    }
    for (const auto& [topic, partition] : badly_spread) {
      if (out_.steps.size() >= max_steps) break;
      topic_ = topic;
      partition_ = partition;
      if (auto step = add(misplaced())) out_.steps.push_back(std::move(*step));
    }
    return std::move(out_);
  }

 private:
  std::optional<Wish> next() {
    const PartitionRecord& p = *partition_;
    if (injected(InjectedFault::kMoveDropsSourceEarly) && p.moving_from != 0 &&
        p.moving_from != p.main)
      return change({.remove = p.moving_from});
    if (auto step = elect_unclean()) return step;
    if (p.is_reassigning() && p.joining != 0 && !holds(p.assigned, p.joining))
      return change({.remove = p.joining});
    if (p.joining != 0)
      return is_given_up(p.joining) ? change({.remove = p.joining}) : std::nullopt;
    // Without a main nothing catches up, and nobody knows yet which copy will be needed.
    if (p.main == 0) return std::nullopt;
    if (p.moving_from != 0) return finish_move();
    if (p.is_reassigning()) return reassign();
    if (auto step = demote_in_async()) return step;
    const std::size_t copies = count_copies();
    if (copies < topic_->wanted_replicas(p)) return add(0);
    if (copies > topic_->wanted_replicas(p)) return remove_one();
    return drain();
  }

  // The assigned replicas are added one at a time, and the others are removed after that. If a new
  // node leaves the cluster, the reassignment is cancelled.
  std::optional<Wish> reassign() {
    const PartitionRecord& p = *partition_;
    const bool has_room = p.replicas.size() < limits::kMaxCopiesPerPartition;
    const bool replaces_all_removed =
        p.assigned.size() >= p.assigned_before.size() && p.assigned != p.assigned_before;
    bool is_ready = true;
    NodeId successor = 0;
    for (const NodeId id : p.assigned) {
      const auto node = image_.find_node(id);
      if (holds(p.in_sync, id)) {
        if (successor == 0 && view_.may_lead(image_, id) && (!is_damaged(id) || is_damaged(p.main)))
          successor = id;
      } else if (holds(p.replicas, id) && holds(p.assigned_before, id)) {
        is_ready = is_ready && !node->alive && (replaces_all_removed || leaving(*node));
      } else if (!node || leaving(*node)) {
        return AssignReplicasCommand{topic_->id, p.index, {}};
      } else if (holds(p.replicas, id)) {
        is_ready = false;
      } else if (has_room) {
        is_ready = false;
        // It can be throttled for hours, so it leaves one slot for repairs.
        if (!node->alive || out_.moving + 1 >= limits::kMaxMoves) continue;
        ++out_.moving;
        return change({.add = id});
      }
    }
    if (!is_ready) return std::nullopt;
    for (const NodeId id : p.replicas) {
      if (holds(p.in_sync, id) && p.in_sync.size() <= p.min_in_sync) continue;
      if (!holds(p.assigned, id) && id != p.main && !is_needed(id) && (successor != 0 || !has_room))
        return change({.remove = id});
    }
    if (successor == 0 || holds(p.assigned, p.main)) return std::nullopt;
    return elect(successor);
  }

  bool should_elect_preferred() const {
    const PartitionRecord& p = *partition_;
    const NodeId first = p.assigned.front();
    return first != p.main && p.moving_from == 0 && holds(p.in_sync, first) &&
           view_.may_lead(image_, first) && !is_damaged(first) &&
           !leaving(*image_.find_node(first));
  }

  // Nodes that restart together get a moment, because the first one may not have all messages.
  std::optional<Wish> elect_unclean() const {
    constexpr std::int64_t kAwaitEligibleMs = 5'000;
    const PartitionRecord& p = *partition_;
    if (p.main != 0 || !topic_->effective.unclean_election ||
        !std::ranges::all_of(
            p.eligible, [&](NodeId id) { return view_.lost_for(id, kAwaitEligibleMs, now_ms_); }))
      return std::nullopt;
    const auto online =
        std::ranges::find_if(p.replicas, [&](NodeId id) { return view_.may_lead(image_, id); });
    if (online == p.replicas.end()) return std::nullopt;
    ElectMainCommand election = elect(*online);
    election.forced = true;
    return election;
  }

  ElectMainCommand elect(NodeId node) const {
    return {.topic_id = topic_->id,
            .partition = partition_->index,
            .node = node,
            .main_epoch = partition_->main_epoch};
  }

  bool is_given_up(NodeId target) const {
    return view_.lost_for(target, kGiveUpJoiningMs, now_ms_) || leaving(*image_.find_node(target));
  }

  // The copy that was added last is in sync (or was): it takes the place of the other one.
  std::optional<Wish> finish_move() {
    const PartitionRecord& p = *partition_;
    // If the replication factor has risen, the source is needed too. Removing it may even be
    // impossible, because min-in-sync has risen with the factor.
    if (count_copies() <= topic_->wanted_replicas(p) &&
        image_.feature_level >= FeatureLevel::kSafeDefaults)
      return change({.moving_from = p.moving_from});
    const NodeId target = p.replicas.back();
    if (!holds(p.in_sync, target))
      return is_given_up(target) ? remove_if_enough(target) : std::nullopt;
    if (p.moving_from == p.main) {
      // A draining node is never elected, so the move is given up.
      return leaving(*image_.find_node(target)) ? remove_if_enough(target) : elect_away(target);
    }
    const bool observer = holds(p.observers, p.moving_from);
    if (observer && target != p.main && !is_needed(p.moving_from)) {
      return change({.remove = p.moving_from, .demote = target});
    }
    return remove_if_enough(p.moving_from);
  }

  // Every copy comes in sync once, which shows that it has caught up; where the topic is async it
  // is an observer from then on.
  std::optional<Wish> demote_in_async() {
    if (!topic_->async) return std::nullopt;
    for (const NodeId node : partition_->replicas) {
      if (node != partition_->main && !holds(partition_->observers, node)) {
        return change({.demote = node});
      }
    }
    return std::nullopt;
  }

  // Of topics that are not async, observers are copies beside the wanted ones.
  std::size_t count_copies() const {
    const PartitionRecord& p = *partition_;
    return p.replicas.size() - (topic_->async ? 0 : p.observers.size());
  }

  std::optional<Wish> add(NodeId moving_from) {
    if (out_.moving >= limits::kMaxMoves) return std::nullopt;
    const NodeId to = best_place(moving_from);
    if (to == 0) return std::nullopt;
    ++out_.moving;
    ++added_[to];
    return change({.add = to, .moving_from = moving_from});
  }

  // Returns the node for a new replica that replaces `moving_from` (0: none), or 0 if there is no
  // such node. It is in the zone with the fewest other replicas, and has the fewest replicas there.
  NodeId best_place(NodeId moving_from) const {
    const std::vector<NodeId> members = counted_replicas(*topic_, *partition_);
    const auto rank = [&](NodeId node) {
      return std::pair(zones_.sharing(node, members, moving_from), copies_on(node));
    };
    NodeId best = 0;
    for (const NodeRecord& node : image_.nodes) {
      if (!is_placeable(node) || view_.ailing.contains(node.id)) continue;
      if (holds(partition_->replicas, node.id)) continue;
      if (best == 0 || rank(node.id) < rank(best)) best = node.id;
    }
    return best;
  }
  std::uint32_t copies_on(NodeId node) const {
    const auto added = added_.find(node);
    return image_.loads.of(node).copies + (added == added_.end() ? 0 : added->second);
  }

  // Returns the replica whose move improves the spread over zones now, or 0 if there is none.
  NodeId misplaced() const {
    const PartitionRecord& p = *partition_;
    if (zones_.empty() || p.main == 0 || p.joining != 0 || p.moving_from != 0) return 0;
    const std::vector<NodeId> members = counted_replicas(*topic_, p);
    if (members.size() != topic_->wanted_replicas(p)) return 0;
    const NodeId from = std::ranges::max(members, {}, [&](NodeId node) {
      const bool offline = !image_.find_node(node)->alive;
      return std::tuple(zones_.sharing(node, members), offline, is_damaged(node), node != p.main,
                        copies_on(node));
    });
    if (zones_.sharing(from, members) == 0) return 0;
    const NodeId to = best_place(from);
    return to != 0 && zones_.improves(members, from, to) ? from : 0;
  }

  // Removes a surplus replica: an offline one first, then a corrupt one, one on a draining node,
  // one in the zone with the most replicas, and the one on the fullest node.
  std::optional<Wish> remove_one() {
    const PartitionRecord& p = *partition_;
    NodeId worst = 0;
    for (const NodeId node : p.replicas) {
      const bool counts = topic_->async || !holds(p.observers, node);
      if (!counts || node == p.main) continue;
      if (worst == 0 || removal_rank(node) > removal_rank(worst)) worst = node;
    }
    if (worst == 0) return std::nullopt;
    // The main itself is to go, and is the only one that should: another one leads first.
    const auto should_go = [&](NodeId node) {
      return is_damaged(node) || leaving(*image_.find_node(node));
    };
    if (should_go(p.main) && !should_go(worst) && holds(p.in_sync, worst)) return elect_away(worst);
    return remove_if_enough(worst);
  }
  std::tuple<bool, bool, bool, std::size_t, std::uint32_t> removal_rank(NodeId node) const {
    const auto record = image_.find_node(node);
    const std::size_t sharing = zones_.sharing(node, counted_replicas(*topic_, *partition_));
    return {!record->alive, is_damaged(node), leaving(*record), sharing, copies_on(node)};
  }
  bool is_damaged(NodeId node) const { return view_.is_damaged(partition_->partition_id, node); }
  // Another copy may need it yet, to be whole again: no other whole one in sync is there to give it
  // what it lacks. One that is away and drained has been given up.
  bool is_needed(NodeId node) const {
    const auto record = image_.find_node(node);
    if (is_damaged(node) || (!record->alive && record->draining)) return false;
    const auto is_whole = [&](NodeId other) {
      return other != node && !is_damaged(other) && image_.find_node(other)->alive;
    };
    return std::ranges::any_of(partition_->replicas, [&](NodeId n) { return is_damaged(n); }) &&
           std::ranges::none_of(partition_->in_sync, is_whole);
  }

  // As many as are wanted, or as there can be, are in sync without it.
  std::optional<Wish> remove_if_enough(NodeId node) {
    const PartitionRecord& p = *partition_;
    const std::size_t wanted = topic_->async ? 1 : topic_->wanted_replicas(p);
    const std::size_t others = count_copies() - 1;
    if (is_needed(node)) return std::nullopt;
    if (holds(p.in_sync, node) && p.in_sync.size() - 1 < alive_of(std::min(wanted, others), node)) {
      return std::nullopt;
    }
    return change({.remove = node});
  }
  // `wanted`, less those copies beside `but` that cannot be in sync because their node is away.
  std::size_t alive_of(std::size_t wanted, NodeId but) const {
    std::size_t alive = 0;
    for (const NodeId node : partition_->replicas) {
      const bool counts = !holds(partition_->observers, node);
      alive += counts && node != but && image_.find_node(node)->alive;
    }
    return std::min(wanted, alive);
  }

  std::optional<Wish> drain() {
    const PartitionRecord& p = *partition_;
    for (const NodeId node : p.replicas) {
      if (!leaving(*image_.find_node(node))) continue;
      if (auto step = waits_for_zone(node) ? std::nullopt : add(node)) return step;
      if (node == p.main) return elect_away(0);
    }
    return std::nullopt;
  }

  // Returns true if the replica on `from` is still in service and a broker that went offline only
  // recently is in a better zone for it than any online one. Waiting saves copying it twice.
  bool waits_for_zone(NodeId from) const {
    if (zones_.empty() || view_.lost_since.empty() || !image_.find_node(from)->alive) return false;
    const NodeId online = best_place(from);
    if (online == 0) return false;
    const std::vector<NodeId> members = counted_replicas(*topic_, *partition_);
    for (const NodeRecord& node : image_.nodes) {
      if (node.alive || leaving(node) || holds(partition_->replicas, node.id)) continue;
      if (view_.lost_for(node.id, kWaitForZoneMs, now_ms_)) continue;
      if (zones_.sharing(node.id, members, from) < zones_.sharing(online, members, from))
        return true;
    }
    return false;
  }

  // `preferred` or any other member of the set that is well and stays; a damaged one only in the
  // place of another.
  std::optional<Wish> elect_away(NodeId preferred) {
    const PartitionRecord& p = *partition_;
    NodeId best = 0;
    for (const NodeId node : p.in_sync) {
      if (node == p.main || !view_.may_lead(image_, node) || leaving(*image_.find_node(node))) {
        continue;
      }
      if (is_damaged(node) && !is_damaged(p.main)) continue;
      const bool better = is_damaged(best) && !is_damaged(node);
      if (best == 0 || better || (node == preferred && !is_damaged(node))) best = node;
    }
    if (best == 0) return std::nullopt;
    return elect(best);
  }

  static bool leaving(const NodeRecord& node) {
    return node.draining || (node.roles & kBrokerRole) == 0;
  }

  std::optional<Wish> change(ChangeReplicasCommand command) const {
    command.topic_id = topic_->id;
    command.partition = partition_->index;
    command.version = partition_->version;
    return command;
  }

  const Image& image_;
  const ClusterView& view_;
  const std::int64_t now_ms_;
  const ZoneMap zones_;
  std::map<NodeId, std::uint32_t> added_;  // by this run
  Convergence out_;
  const Topic* topic_ = nullptr;
  const PartitionRecord* partition_ = nullptr;
};

}  // namespace

Convergence converge(const Image& image, const ClusterView& view, std::int64_t now_ms,
                     std::size_t max_steps, bool restore_spread) {
  return Converger(image, view, now_ms).run(max_steps, restore_spread);
}

}  // namespace andyx::server
