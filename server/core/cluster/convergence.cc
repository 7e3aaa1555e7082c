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
  Converger(const Unsettled& unsettled, MoveSlots& slots, const ClusterView& view,
            std::int64_t now_ms)
      : image_(unsettled.image()),
        view_(view),
        now_ms_(now_ms),
        zones_(unsettled.zones()),
        slots_(slots) {
    for (const NodeRecord& node : image_.nodes) {
      if (is_placeable(node) && !view_.ailing.contains(node.id))
        targets_.insert(target_rank(node.id));
    }
  }

  std::vector<Wish> run(const std::vector<PartitionRef>& partitions, std::size_t max_steps,
                        bool restore_spread) {
    std::vector<Wish> steps;
    // Moves between zones come last, so that missing replicas and drains get the free slots first.
    std::vector<PartitionRef> others;
    for (const PartitionRef& ref : partitions) {
      if (steps.size() >= max_steps) break;
      select(ref);
      if (auto step = next())
        steps.push_back(std::move(*step));
      else if (restore_spread)
        others.push_back(ref);
    }
    for (const PartitionRef& ref : others) {
      if (steps.size() >= max_steps) break;
      select(ref);
      if (!partition_->assigned.empty()) {
        if (should_elect_preferred()) steps.emplace_back(elect(partition_->assigned.front()));
      } else if (const NodeId from = misplaced(); from != 0) {
        if (auto step = add(from)) steps.push_back(std::move(*step));
      }
    }
    return steps;
  }

 private:
  using TargetRank = std::tuple<bool, double, NodeId>;

  TargetRank target_rank(NodeId node) const {
    const NodeRoom room = view_.rooms.of(node);
    return {room.is_nearly_full(), copies_on(node) / room.weight, node};
  }

  void select(const PartitionRef& ref) {
    topic_ = &*image_.topics_by_id.lower_bound(ref.topic);
    partition_ = &topic_->partitions()[ref.index];
  }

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
        if (successor == 0 && view_.may_lead(image_, id) &&
            (!is_damaged(id) || is_damaged(p.main)) && !awaits_index(id))
          successor = id;
      } else if (holds(p.replicas, id) && holds(p.assigned_before, id)) {
        is_ready = is_ready && !node->alive && (replaces_all_removed || leaving(*node));
      } else if (!node || leaving(*node)) {
        return AssignReplicasCommand{topic_->id, p.index, {}};
      } else if (holds(p.replicas, id)) {
        is_ready = false;
      } else if (has_room) {
        is_ready = false;
        if (!node->alive || !slots_.take(p, id, MoveSlots::Need::kOptional)) continue;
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
           view_.may_lead(image_, first) && !is_damaged(first) && !lacks_index(first) &&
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
    const bool all_damaged =
        std::ranges::all_of(p.replicas, [&](NodeId id) { return is_damaged(id); });
    const auto is_usable = [&](NodeId id) { return !is_damaged(id) || all_damaged; };
    auto online = std::ranges::find_if(
        p.replicas, [&](NodeId id) { return view_.may_lead(image_, id) && is_usable(id); });
    if (online == p.replicas.end()) {
      online = std::ranges::find_if(
          p.replicas, [&](NodeId id) { return view_.is_well(image_, id) && is_usable(id); });
    }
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
    if (view_.ailing.contains(target) && view_.rooms.of(target).is_nearly_full() &&
        partition_->assigned.empty())
      return true;
    return view_.lost_for(target, kGiveUpJoiningMs, now_ms_) || leaving(*image_.find_node(target));
  }

  // The copy that was added last is in sync (or was): it takes the place of the other one.
  std::optional<Wish> finish_move() {
    const PartitionRecord& p = *partition_;
    // If the replication factor has risen, the source is needed too. Removing it may even be
    // impossible, because min-in-sync has risen with the factor.
    if (count_copies() <= topic_->wanted_replicas(p)) return change({.moving_from = p.moving_from});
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
    const NodeId to = best_place(moving_from);
    if (to == 0 || !slots_.take(*partition_, to, MoveSlots::Need::kRequired)) return std::nullopt;
    targets_.erase(target_rank(to));
    ++added_[to];
    targets_.insert(target_rank(to));
    return change({.add = to, .moving_from = moving_from});
  }

  // Returns the node for a new replica that replaces `moving_from` (0: none), or 0 if there is no
  // such node. It is in the zone with the fewest other replicas, and has the fewest replicas there.
  NodeId best_place(NodeId moving_from) const {
    const std::vector<NodeId> members = counted_replicas(*topic_, *partition_);
    NodeId best = 0;
    std::tuple least(members.size() + 1, false, false);
    for (const auto& [is_nearly_full, load, node] : targets_) {
      const std::size_t sharing = zones_.sharing(node, members, moving_from);
      if (sharing > std::get<0>(least) || holds(partition_->replicas, node)) continue;
      // A missing replica does not wait for the emptiest node.
      const std::tuple rank(sharing, is_nearly_full,
                            moving_from == 0 && slots_.is_full(*partition_, node));
      if (rank == decltype(least){}) return node;
      if (rank >= least) continue;
      least = rank;
      best = node;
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
  bool lacks_index(NodeId node) const {
    return view_.lacks_index(image_, partition_->partition_id, node);
  }
  // Returns whether the main stays until the key index on `node` is ready.
  bool awaits_index(NodeId node) const {
    const UnreadyIndexes& unready = view_.rooms.unready_indexes;
    const auto since_ms = unready.since_ms(image_, partition_->partition_id, node);
    return since_ms && now_ms_ - *since_ms < kAwaitKeyIndexMs && !is_damaged(partition_->main) &&
           unready.would_interrupt(image_, *partition_, node);
  }
  // Another copy may need it yet, to be whole again: no other whole one in sync is there to give it
  // what it lacks. A restarted main may need it to verify its disk. An offline one that is drained
  // has been given up.
  bool is_needed(NodeId node) const {
    const auto record = image_.find_node(node);
    if (is_damaged(node) || (!record->alive && record->draining)) return false;
    if (partition_->in_sync.size() < 2 && holds(partition_->eligible, node))
      return !record->replaceable;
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
      // A replica of a failed or full disk goes elsewhere if its own node has no room for it.
      if (is_damaged(node) && !holds(p.in_sync, node) && view_.rooms.of(node).is_nearly_full() &&
          !view_.rooms.of(best_place(node)).is_nearly_full())
        return add(node);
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
  // place of another. A ready key index goes first, but only a drain bypasses `preferred` for it
  // without waiting.
  std::optional<Wish> elect_away(NodeId preferred) {
    const PartitionRecord& p = *partition_;
    if (awaits_index(preferred) && !leaving(*image_.find_node(p.main))) return std::nullopt;
    NodeId best = 0;
    for (const NodeId node : p.in_sync) {
      if (node == p.main || !view_.may_lead(image_, node) || leaving(*image_.find_node(node))) {
        continue;
      }
      if ((is_damaged(node) && !is_damaged(p.main)) || awaits_index(node)) continue;
      const auto rank = [&](NodeId one) {
        return std::tuple(is_damaged(one), lacks_index(one), one != preferred || is_damaged(one));
      };
      if (best == 0 || rank(node) < rank(best)) best = node;
    }
    if (best == 0) return std::nullopt;
    return elect(best);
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
  const ZoneMap& zones_;
  MoveSlots& slots_;
  std::map<NodeId, std::uint32_t> added_;  // by this run
  std::set<TargetRank> targets_;
  const Topic* topic_ = nullptr;
  const PartitionRecord* partition_ = nullptr;
};

}  // namespace

std::vector<Wish> converge(Unsettled& unsettled, MoveSlots& slots, const ClusterView& view,
                           std::int64_t now_ms, std::size_t max_steps, bool restore_spread) {
  std::vector<PartitionRef> partitions = unsettled.next_waiting(limits::kMaxClusterActions);
  const Image& image = unsettled.image();
  std::set<PartitionRef> damaged = view.damaged_partitions(image);
  for (const PartitionRef& ref : partitions) damaged.erase(ref);
  for (const PartitionRef& ref : unsettled.moving()) damaged.erase(ref);
  // The replicas of failed disks compete with the other repairs, and go before drains.
  if (!damaged.empty()) {
    partitions.insert(partitions.end(), damaged.begin(), damaged.end());
    std::ranges::stable_sort(partitions, {}, [&](const PartitionRef& ref) {
      return danger_rank(*image.topics_by_id.lower_bound(ref.topic), image.partition(ref));
    });
  }
  partitions.insert(partitions.begin(), unsettled.moving().begin(), unsettled.moving().end());
  if (partitions.empty()) return {};
  return Converger(unsettled, slots, view, now_ms).run(partitions, max_steps, restore_spread);
}

}  // namespace andyx::server
