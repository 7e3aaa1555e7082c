#include "server/core/cluster/cluster_core.h"

#include <algorithm>
#include <limits>
#include <type_traits>
#include <utility>

#include "protocol/base/limits.h"
#include "server/core/cluster/balance.h"
#include "server/core/cluster/convergence.h"
#include "server/core/metadata/distances.h"

namespace andyx::server {
namespace {

constexpr std::int64_t kRetryMs = 500;           // of a refused action
constexpr std::int64_t kRoundMs = 250;           // between rounds of moves
constexpr std::int64_t kSpreadMs = 1'000;        // between looks at the scores
constexpr std::int64_t kUnrestMs = 5'000;        // no spreading so soon after a node came or went
constexpr std::int64_t kReplaceAgainMs = 5'000;  // between replacements of a partition's main

std::string tag_of(const Wish& wish) {
  const auto text = [](auto number) { return std::to_string(number); };
  if (const auto* w = wish.get_if<NodeLostCommand>())
    return "lost " + text(w->node_id) + "/" + text(w->incarnation);
  if (const auto* w = wish.get_if<NodeFoundCommand>())
    return "found " + text(w->node_id) + "/" + text(w->incarnation);
  if (const auto* w = wish.get_if<JudgeNodeCommand>())
    return "node " + text(w->node_id) + " is " + std::string(verdict_name(w->verdict));
  if (const auto* w = wish.get_if<ElectMainsCommand>())
    return "mains away from " + text(w->away_from);
  if (const auto* w = wish.get_if<ElectMainCommand>())
    return "main of " + text(w->topic_id) + "/" + text(w->partition);
  if (const auto* w = wish.get_if<ChangeReplicasCommand>())
    return "copies of " + text(w->topic_id) + "/" + text(w->partition);
  if (const auto* w = wish.get_if<AssignReplicasCommand>())
    return "copies of " + text(w->topic_id) + "/" + text(w->partition);
  if (const auto* w = wish.get_if<RaiseFeatureLevelCommand>())
    return "feature level " + text(std::to_underlying(w->level));
  if (wish.holds<RecordDistancesCommand>()) return "distances";
  return "other";  // the core wishes for nothing else
}

void forget_damage(ClusterView& view, NodeId node) {
  for (auto& [partition, nodes] : view.damaged) nodes.erase(node);
  std::erase_if(view.damaged, [](const auto& each) { return each.second.empty(); });
}

// Returns whether a node observes only one link, which is therefore never judged, and that is slow.
bool has_one_slow_link(const Observations& own) {
  constexpr std::uint32_t kSlowLinkMs = 100;
  return own.peers.size() == 1 &&
         (own.peers.front().delay_ms > kSlowLinkMs || own.peers.front().lost_pings >= kLossyPings);
}

}  // namespace

void ClusterCore::lead(std::int64_t now_ms) {
  follow();
  leading_ = true;
  ticked_ms_ = unrest_ms_ = now_ms;
  next_round_ms_ = now_ms + options_.session_ms;  // when all have told of their damage
  next_look_ms_ = now_ms;
  balancer_ = Balancer(now_ms);
  if (active()) follow_nodes(now_ms);
}

void ClusterCore::follow() {
  leading_ = false;
  sessions_.clear();
  contacts_.clear();
  suspects_.clear();
  tried_.clear();
  actions_.clear();
  view_ = {};
  verdicts_ = Verdicts(options_.self, failure_timeout());
  unfit_.clear();
  next_demotion_ms_.clear();
  voters_.clear();
  resigns_ = false;
  unsettled_ = {};
  divergence_.forget_reports();
  moving_ = 0;
  evenness_ = {};
}

void ClusterCore::session_granted(std::int64_t session_ms, std::int64_t now_ms) {
  if (session_ms <= options_.session_ms) return;
  // A controller that is cut off keeps granting sessions for less than the length of one.
  inherited_until_ms_ = std::max(inherited_until_ms_, now_ms + 2 * session_ms);
}

void ClusterCore::image(std::shared_ptr<const Image> image, std::int64_t now_ms) {
  const bool has_same_nodes = image_ && image_->nodes.is_same_as(image->nodes) &&
                              image_->feature_level == image->feature_level;
  image_ = std::move(image);
  divergence_.published(image_->position, image_->hash());
  if (active() && !has_same_nodes) follow_nodes(now_ms);
}

// A node that came, or came back, begins with a whole session and in good health.
void ClusterCore::follow_nodes(std::int64_t now_ms) {
  std::erase_if(sessions_, [this](const auto& each) {
    const bool gone = !image_->find_node(each.first);
    if (gone) forget_health(each.first);
    return gone;
  });
  const auto is_removed = [this](const auto& each) { return !image_->find_node(each.first); };
  std::erase_if(view_.lost_since, is_removed);
  std::erase_if(contacts_, is_removed);
  std::vector<NodeId> expired;
  for (const NodeRecord& node : image_->nodes) {
    contacts_.try_emplace(node.id, Contact{now_ms});
    if (!node.alive) {
      if (const auto ended = sessions_.extract(node.id)) {
        unrest_ms_ = now_ms;
        const Session& session = ended.mapped();
        if (session.incarnation == node.incarnation && !session.health.stopping)
          expired.push_back(node.id);
      }
      forget_health(node.id);
      view_.lost_since.try_emplace(node.id, now_ms);
      continue;
    }
    view_.lost_since.erase(node.id);
    Session& session = sessions_[node.id];
    if (session.incarnation == node.incarnation) continue;
    session = {
        .incarnation = node.incarnation, .until_ms = now_ms + options_.session_ms, .health = {}};
    contacts_[node.id] = {now_ms};
    forget_health(node.id);
    unrest_ms_ = now_ms;
  }
  verdicts_.follow_nodes(*image_, now_ms);
  verdicts_.applied(options_.self, image_->position);
  if (expired.size() == 1) verdicts_.interrupted(expired.front(), *image_, now_ms);
  verdicts_.update(*image_, now_ms);
  update_ailing(now_ms);
}

void ClusterCore::follow_verdicts(std::int64_t now_ms) {
  if (verdicts_.update(*image_, now_ms)) update_ailing(now_ms);
  for (const NodeRecord& node : image_->nodes) {
    const auto found = verdicts_.findings().find(node.id);
    const bool is_in_effect = found != verdicts_.findings().end() && found->second.is_in_effect;
    const NodeVerdict verdict = is_in_effect ? found->second.verdict : NodeVerdict::kHealthy;
    if (verdict != node.verdict)
      propose(JudgeNodeCommand{node.id, node.incarnation, verdict}, now_ms);
  }
  // If the other end of that link still reaches an offline voter, it can compare all three links.
  constexpr std::int64_t kRaftNoticesMs = 10'000;
  const auto own = sessions_.find(options_.self);
  if (own == sessions_.end() || !has_one_slow_link(own->second.health.observations)) return;
  const NodeId peer = own->second.health.observations.peers.front().node;
  if (!sessions_.contains(peer) || !std::ranges::contains(voters_, peer)) return;
  const auto has_raft = [this](NodeId from, NodeId to) {
    return !std::ranges::contains(sessions_.at(from).health.observations.unconnected_voters, to);
  };
  for (const auto& [node, since_ms] : view_.lost_since) {
    const bool is_cut = is_silent(node, now_ms) || !has_raft(options_.self, node);
    if (is_cut && now_ms - since_ms >= failure_timeout().scale(kRaftNoticesMs) &&
        std::ranges::contains(voters_, node) && has_raft(peer, node))
      resign(now_ms);
  }
}

void ClusterCore::update_ailing(std::int64_t now_ms) {
  std::set<NodeId> ailing = unfit_;
  for (const NodeRecord& node : image_->nodes) {
    if (node.alive && node.is_demoted()) ailing.insert(node.id);
  }
  std::set<NodeId> starting = verdicts_.starting();
  if (ailing == view_.ailing && starting == view_.starting) return;
  view_.ailing = std::move(ailing);
  view_.starting = std::move(starting);
  unrest_ms_ = now_ms;
}

void ClusterCore::raft_seen(std::vector<NodeId> voters,
                            const std::map<NodeId, std::uint32_t>& responses, std::int64_t now_ms) {
  if (!active()) return;
  voters_ = std::move(voters);
  verdicts_.raft_seen(responses, now_ms);
}

void ClusterCore::forget_health(NodeId node) {
  unfit_.erase(node);
  next_demotion_ms_.erase(node);
  view_.astray.erase(node);
  view_.loads.erase(node);
  divergence_.forget(node);
  view_.rooms.unready_indexes.report(node, {}, 0);
  forget_damage(view_, node);
}

bool ClusterCore::heartbeat(NodeId node, std::uint64_t incarnation, NodeHealth health,
                            std::int64_t now_ms) {
  if (!active()) return false;
  const auto record = image_->find_node(node);
  if (record) contacts_[node].heard_ms = now_ms;
  if (!record || record->incarnation != incarnation) return false;
  if (!record->alive) {
    if (!health.stopping) propose(NodeFoundCommand{node, incarnation}, now_ms);
    return false;
  }
  if (record->left_behind) propose(NodeFoundCommand{node, incarnation}, now_ms);
  Session& session = sessions_[node];
  session.until_ms = now_ms + options_.session_ms;
  session.closed = false;
  if (health.load)
    view_.loads[node] = *std::exchange(health.load, std::nullopt);
  else
    view_.loads.erase(node);
  const bool other_damage = session.health.damaged != health.damaged;
  if (session.health.unready_indexes != health.unready_indexes)
    view_.rooms.unready_indexes.report(node, health.unready_indexes, now_ms);
  session.health = std::move(health);
  if (other_damage) follow_damage(node, session.health.damaged, now_ms);
  compare(node, session.health);
  judge(node, session.health, now_ms);
  record_distances(node, session.health.observations, now_ms);
  return tried_.empty() || !is_open(tag_of(NodeLostCommand{node, incarnation}));
}

void ClusterCore::record_distances(NodeId node, const Observations& observations,
                                   std::int64_t now_ms) {
  RecordDistancesCommand command{node};
  for (const PeerObservation& peer : observations.peers) {
    if (peer.fastest_ms != kNotMeasured &&
        is_new_distance(*image_, node, peer.node, peer.fastest_ms) &&
        image_->find_node(peer.node)->incarnation == peer.incarnation)
      command.pings.push_back({peer.node, peer.fastest_ms});
  }
  if (!command.pings.empty()) propose(std::move(command), now_ms);
}

void ClusterCore::compare(NodeId node, const NodeHealth& health) {
  divergence_.reported(node, health.version, health.image_hash);
  view_.astray = divergence_.astray(sessions_.size());
}

std::string ClusterCore::self_astray() const {
  return active() ? divergence_.self_astray(sessions_.size()) : std::string();
}

void ClusterCore::judge(NodeId node, const NodeHealth& health, std::int64_t now_ms) {
  const bool hangs = std::max(health.oldest_write_ms, health.slowest_loop_ms) >= options_.hang_ms;
  const bool astray = health.metadata_stopped || view_.astray.contains(node);
  const bool is_unfit = hangs || health.stopping || astray;
  // The largest value stands for a disk that is full or has failed.
  const bool disk_hangs = health.oldest_write_ms >= options_.hang_ms &&
                          health.oldest_write_ms != std::numeric_limits<std::uint32_t>::max();
  if (disk_hangs && unfit_.empty()) verdicts_.interrupted(node, *image_, now_ms);
  if (is_unfit ? unfit_.insert(node).second : unfit_.erase(node) > 0) update_ailing(now_ms);
  verdicts_.applied(node, health.version);
  verdicts_.heartbeat(node, health.observations, is_unfit, now_ms);
  if (verdicts_.update(*image_, now_ms)) update_ailing(now_ms);
  if (is_unfit) move_mains_from_ailing(now_ms);
}

void ClusterCore::follow_damage(NodeId node, const std::vector<PartitionId>& damaged,
                                std::int64_t now_ms) {
  forget_damage(view_, node);
  for (const PartitionId partition : damaged) view_.damaged[partition].insert(node);
  lead_by_whole_copies(now_ms);
}

// Where a copy with known damage leads and a whole one could, that is elected. The same where a
// damaged one might follow, because the main's node, `away_from`, is about to lead nothing more.
void ClusterCore::lead_by_whole_copies(std::int64_t now_ms, NodeId away_from) {
  for (const PartitionRef& ref : view_.damaged_partitions(*image_)) {
    const PartitionRecord& p = image_->partition(ref);
    if (p.main == 0) continue;
    if (p.main != away_from && !view_.is_damaged(p.partition_id, p.main)) continue;
    const NodeId successor = whole_successor(p);
    if (successor == 0) continue;
    propose(ElectMainCommand{.topic_id = ref.topic,
                             .partition = p.index,
                             .node = successor,
                             .main_epoch = p.main_epoch},
            now_ms);
  }
  if (away_from != 0) lead_by_ready_indexes(now_ms, away_from);
}

// Elects a replica with a ready key index if one without could succeed `away_from`. If there is
// none, the usual election follows just as soon.
void ClusterCore::lead_by_ready_indexes(std::int64_t now_ms, NodeId away_from) {
  if (view_.rooms.unready_indexes.empty()) return;
  for (const PartitionRef& ref : image_->loads.replicas_of(away_from).list()) {
    const PartitionRecord& p = image_->partition(ref);
    const auto is_unready = [&](NodeId node) {
      return node != away_from && view_.lacks_index(*image_, ref.id, node);
    };
    if (p.main != away_from || std::ranges::none_of(p.in_sync, is_unready)) continue;
    if (const NodeId successor = whole_successor(p); successor != 0 && !is_unready(successor))
      propose(ElectMainCommand{ref.topic, p.index, successor, p.main_epoch}, now_ms);
  }
}

// All replicas start a build at about the same time, so the others get a moment to report theirs.
void ClusterCore::replace_mains_without_index(std::int64_t now_ms) {
  constexpr std::int64_t kToleratedMs = 5'000, kPauseMs = 60'000;
  // If another rule moves the main back, the two must not alternate quickly.
  std::erase_if(index_elections_ms_, [before_ms = now_ms - kPauseMs](const auto& last) {
    return last.second < before_ms;
  });
  for (const auto& [node, session] : sessions_) {
    for (const PartitionId id : session.health.unready_indexes) {
      const PartitionRef* const ref = image_->loads.replicas_of(node).find(id);
      if (ref == nullptr || image_->partition(*ref).main != node) continue;
      const auto since_ms = view_.rooms.unready_indexes.since_ms(*image_, id, node);
      if (!since_ms || now_ms - *since_ms < kToleratedMs) continue;
      const PartitionRecord& p = image_->partition(*ref);
      const NodeId successor = whole_successor(p);
      if (successor == 0 || view_.lacks_index(*image_, id, successor)) continue;
      const bool stays = !leaving(*image_->find_node(successor)) && successor != p.moving_from &&
                         (p.assigned.empty() || holds(p.assigned, successor));
      if (stays && index_elections_ms_.try_emplace(id, now_ms).second)
        propose(ElectMainCommand{ref->topic, p.index, successor, p.main_epoch}, now_ms);
    }
  }
}

// The one that leads the least, preferably with a ready key index; 0: no whole copy can.
NodeId ClusterCore::whole_successor(const PartitionRecord& partition) const {
  const auto rank = [&](NodeId node) {
    return std::pair(view_.lacks_index(*image_, partition.partition_id, node),
                     image_->loads.of(node).mains);
  };
  NodeId best = 0;
  for (const NodeId node : partition.in_sync) {
    const bool could = node != partition.main && view_.may_lead(*image_, node) &&
                       !view_.is_damaged(partition.partition_id, node);
    if (!could) continue;
    if (best == 0 || rank(node) < rank(best)) best = node;
  }
  return best;
}

void ClusterCore::connection_closed(NodeId node, std::int64_t now_ms, std::uint64_t connection) {
  const auto session = sessions_.find(node);
  if (session == sessions_.end() || session->second.health.connection != connection) return;
  session->second.until_ms = std::min(session->second.until_ms, now_ms + options_.closed_ms);
  session->second.closed = true;
}

void ClusterCore::tick(std::int64_t now_ms) {
  if (!active()) return;
  // Who stood still itself has heard of nobody, and knows nothing of them.
  if (now_ms - ticked_ms_ > options_.session_ms / 3) {
    for (auto& [node, session] : sessions_) session.until_ms = now_ms + options_.session_ms;
  }
  ticked_ms_ = now_ms;
  std::erase_if(tried_, [now_ms](const auto& each) {
    return !each.second.open && now_ms >= each.second.again_ms;
  });
  expire_sessions(now_ms);
  replace_unreachable_mains(now_ms);
  follow_verdicts(now_ms);
  move_mains_from_ailing(now_ms);
  if (view_.ailing.contains(options_.self) && !unfit_.contains(options_.self)) resign(now_ms);
  replace_mains_without_index(now_ms);
  raise_feature_level(now_ms);
  arrange(now_ms);
}

// A session holds what the node's present incarnation has reported. An offline node has none, so it
// keeps the level where it is: it may come back with an older version.
void ClusterCore::raise_feature_level(std::int64_t now_ms) {
  RaiseFeatureLevelCommand raise{.level = kSupportedFeatureLevel, .nodes = {}};
  for (const NodeRecord& node : image_->nodes) {
    const auto session = sessions_.find(node.id);
    if (session == sessions_.end()) return;
    if (session->second.health.holds_upgrade) return;
    raise.level = std::min(raise.level, session->second.health.feature_level);
    if (raise.level <= image_->feature_level) return;
    raise.nodes.push_back({node.id, node.incarnation});
  }
  if (!raise.nodes.empty()) propose(std::move(raise), now_ms);
}

Result<RaiseFeatureLevelCommand> ClusterCore::plan_upgrade() const {
  if (!active()) return fail(ErrorCode::kNoController, "the controller is not ready");
  RaiseFeatureLevelCommand raise{.level = kSupportedFeatureLevel, .nodes = {}};
  for (const auto& [id, session] : sessions_)
    raise.level = std::max(raise.level, session.health.feature_level);
  if (raise.level <= image_->feature_level) return raise;
  for (const NodeRecord& node : image_->nodes) {
    const std::string why = "the upgrade cannot finish, because node " + std::to_string(node.id);
    const auto session = sessions_.find(node.id);
    if (session == sessions_.end()) {
      return fail(ErrorCode::kUnsupportedVersion, why + " is offline",
                  "Start the node with the new version, or remove it.");
    }
    const FeatureLevel supported = session->second.health.feature_level;
    if (supported < image_->feature_level)
      return fail(ErrorCode::kNoController, why + " has not reported its version yet",
                  "Try again.");
    if (supported < raise.level) {
      return fail(ErrorCode::kUnsupportedVersion, why + " runs an older version",
                  "Upgrade all nodes first. andyx-cli cluster status shows their versions.");
    }
    raise.nodes.push_back({node.id, node.incarnation});
  }
  return raise;
}

void ClusterCore::probe_answered(NodeId node, std::int64_t now_ms) {
  if (contacts_.contains(node)) contacts_[node].answers_until_ms = now_ms + 2 * options_.session_ms;
}

bool ClusterCore::is_silent(NodeId node, std::int64_t now_ms) const {
  return node != options_.self && contacts_.contains(node) &&
         now_ms - contacts_.at(node).heard_ms >= options_.session_ms / 2;
}

bool ClusterCore::is_unheard(NodeId node, std::int64_t now_ms) const {
  constexpr std::uint32_t kPingInFlightMs = 300;
  if (!is_silent(node, now_ms)) return false;
  if (!sessions_.contains(node)) return now_ms < contacts_.at(node).answers_until_ms;
  const auto own = sessions_.find(options_.self);
  const PeerObservation* const seen =
      own == sessions_.end() ? nullptr
                             : own->second.health.observations.find(*image_->find_node(node));
  return seen != nullptr && seen->has_responded && seen->silent_ms < kPingInFlightMs;
}

bool ClusterCore::doubts_itself(std::int64_t overdue_ms, std::int64_t now_ms) const {
  std::ptrdiff_t silent_voters = 0, unheard = 0, heard = 0;
  for (const auto& [node, contact] : contacts_) {
    const bool is_closed = sessions_.contains(node) && sessions_.at(node).closed;
    silent_voters +=
        (is_closed || is_silent(node, now_ms)) && std::ranges::contains(voters_, node) ? 1 : 0;
    unheard += is_unheard(node, now_ms) ? 1 : 0;
    heard += node != options_.self && !is_silent(node, now_ms) ? 1 : 0;
  }
  // If most voters had really failed, this node could not commit an expiry anyway. In the other
  // case, a session has to expire after all if no node takes over.
  return silent_voters * 2 > std::ssize(voters_) ||
         (unheard > 1 && unheard > heard && overdue_ms <= 3 * options_.session_ms);
}

// The pause outlasts this node's term, so that the role does not circulate if no node is better.
void ClusterCore::resign(std::int64_t now_ms) {
  constexpr std::int64_t kResignAgainMs = 3'000;
  if (now_ms < next_resignation_ms_) return;
  next_resignation_ms_ = now_ms + failure_timeout().scale(kResignAgainMs);
  resigns_ = true;
}

void ClusterCore::expire_sessions(std::int64_t now_ms) {
  // The other nodes disconnect from a controller that has removed itself.
  if (!image_->find_node(options_.self)) return;
  for (const auto& [node, session] : sessions_) {
    // Who is about to stop, and leads nothing any more, leaves every set before it pulls no more:
    // so nobody waits for it.
    const bool leaves = session.health.stopping && !leads_movable(node, worse_mains_than(node));
    const bool lasts =
        now_ms < session.until_ms || (!session.closed && now_ms < inherited_until_ms_);
    if (node == options_.self || (lasts && !leaves)) continue;
    if (!session.health.stopping && doubts_itself(now_ms - session.until_ms, now_ms)) {
      resign(now_ms);
      continue;
    }
    if (!is_open(tag_of(NodeLostCommand{node, session.incarnation}))) {
      lead_by_whole_copies(now_ms, node);
      // The loss elects any in-sync replica, and the metadata may not show which nodes are
      // starting.
      if (!view_.starting.empty()) move_mains(node, with_starting(view_.ailing), now_ms);
    }
    // After a power cut, the order of the expiries must not decide which replicas stay eligible.
    NodeLostCommand loss{node, session.incarnation};
    for (const auto& [other, its] : sessions_) {
      if (other != node && other != options_.self &&
          its.until_ms < now_ms + (options_.session_ms / 2))
        loss.failing.push_back(other);
    }
    propose(std::move(loss), now_ms);
  }
}

void ClusterCore::move_mains_from_ailing(std::int64_t now_ms) {
  for (const NodeId node : view_.ailing) {
    // A main hands over to a replica with a more recent log even if that is demoted. The pause lets
    // the other replicas catch up before they lead again.
    const bool is_paced = !unfit_.contains(node);
    if (is_paced && now_ms < next_demotion_ms_[node]) continue;
    const std::set<NodeId>& worse = worse_mains_than(node);
    if (move_mains(node, with_starting(worse), now_ms)) {
      if (is_paced) next_demotion_ms_[node] = now_ms + kReplaceAgainMs;
    } else if (!is_paced && !view_.starting.empty()) {
      move_mains(node, worse, now_ms);  // No other node can take the remaining mains.
    }
  }
}

// Returns false if the node has no main that a node outside `worse` can take.
bool ClusterCore::move_mains(NodeId node, const std::set<NodeId>& worse, std::int64_t now_ms) {
  if (!leads_movable(node, worse)) return false;
  lead_by_whole_copies(now_ms, node);
  std::vector<NodeId> avoid;
  std::ranges::copy_if(worse, std::back_inserter(avoid),
                       [node](NodeId other) { return other != node; });
  propose(ElectMainsCommand{node, std::move(avoid)}, now_ms);
  return true;
}

std::set<NodeId> ClusterCore::with_starting(std::set<NodeId> nodes) const {
  nodes.insert(view_.starting.begin(), view_.starting.end());
  return nodes;
}

// A demoted node is still a better main than one that hangs or stops.
const std::set<NodeId>& ClusterCore::worse_mains_than(NodeId node) const {
  return unfit_.contains(node) ? unfit_ : view_.ailing;
}

bool ClusterCore::leads_movable(NodeId node, const std::set<NodeId>& worse) const {
  if (image_->loads.of(node).mains == 0) return false;
  const auto could_lead = [&](NodeId other) {
    return other != node && sessions_.contains(other) && !worse.contains(other);
  };
  const bool considers_eligible = stops_fetches(image_->find_node(node)->verdict);
  const auto movable = [&](const PartitionRecord& p) {
    return p.main == node && (std::ranges::any_of(p.in_sync, could_lead) ||
                              (considers_eligible && std::ranges::any_of(p.eligible, could_lead)));
  };
  return std::ranges::any_of(image_->loads.replicas_of(node).list(), [&](const PartitionRef& ref) {
    return movable(image_->partition(ref));
  });
}

// A main that can reach the controller and not its replicas is replaced, rather than shrunk to
// itself.
void ClusterCore::replace_unreachable_mains(std::int64_t now_ms) {
  std::map<PartitionId, std::vector<NodeId>> reported;
  for (const auto& [node, session] : sessions_) {
    for (const PartitionId id : session.health.failing_pulls) reported[id].push_back(node);
  }
  std::erase_if(suspects_, [&](const auto& each) {
    return !reported.contains(each.first) && now_ms >= each.second.replaced_ms + kReplaceAgainMs;
  });
  FailedFetches failed;
  for (const auto& [id, reporters] : reported) {
    for (const NodeId node : reporters) {
      const PartitionRef* const ref = image_->loads.replicas_of(node).find(id);
      if (ref == nullptr) continue;
      replace_if_unreachable(ref->topic, image_->partition(*ref), reporters, failed, now_ms);
      break;
    }
  }
  report_failed_fetches(failed, now_ms);
}

// Trouble with a few partitions says nothing about their main's node.
void ClusterCore::report_failed_fetches(const FailedFetches& failed, std::int64_t now_ms) {
  for (const auto& [main, counts] : failed) {
    const auto is_many = [&](const auto& each) {
      return 2 * each.second * image_->nodes.size() >
             std::min<std::size_t>(image_->loads.of(main).mains, kMaxReportedPartitions);
    };
    if (std::ranges::none_of(counts, is_many)) continue;
    std::map<NodeId, std::size_t> shared;
    for (const PartitionRef& ref : image_->loads.replicas_of(main).list()) {
      const PartitionRecord& partition = image_->partition(ref);
      for (const NodeId node : partition.replicas) {
        if (partition.main == main && node != main && sessions_.contains(node)) ++shared[node];
      }
    }
    for (const auto& [follower, count] : counts) {
      if (2 * count > std::min(shared[follower], kMaxReportedPartitions))
        verdicts_.fetches_fail(follower, main, now_ms);
    }
  }
}

void ClusterCore::replace_if_unreachable(TopicId topic, const PartitionRecord& partition,
                                         const std::vector<NodeId>& reporters,
                                         FailedFetches& failed, std::int64_t now_ms) {
  if (partition.main == 0) return;
  const auto [at, is_new] = suspects_.try_emplace(partition.partition_id);
  Suspect& suspect = at->second;
  if (is_new) suspect.replaced_ms = now_ms - kReplaceAgainMs;
  if (suspect.main_epoch != partition.main_epoch) {
    suspect.main_epoch = partition.main_epoch;
    suspect.since = image_->position;
    if (!is_new) suspect.replaced_ms = now_ms;
  }
  // A node's replicas learn of a new main later than its heartbeats do.
  if (now_ms < suspect.replaced_ms + kReplaceAgainMs) return;
  const auto is_online = [this](NodeId node) { return sessions_.contains(node); };
  const std::size_t others =
      partition.in_sync.size() - 1 +
      static_cast<std::size_t>(std::ranges::count_if(partition.eligible, is_online));
  std::size_t failing = 0;
  NodeId successor = 0;
  for (const NodeId node : reporters) {
    if (node == partition.main || sessions_.at(node).health.version < suspect.since) continue;
    // A main whose replica is corrupt, or is the only complete one online, has another reason to
    // reject.
    if (others > 0 && !view_.is_damaged(partition.partition_id, partition.main))
      ++failed[partition.main][node];
    // The main removes such followers from the in-sync set before they report it.
    if (!holds(partition.in_sync, node) && !holds(partition.eligible, node)) continue;
    ++failing;
    const auto damaged = [&](NodeId one) { return view_.is_damaged(partition.partition_id, one); };
    const bool better = successor == 0 || (damaged(successor) && !damaged(node));
    if (better && view_.is_well(*image_, node)) successor = node;
  }
  if (failing * 2 <= others || successor == 0) return;
  suspect.replaced_ms = now_ms;
  propose(ElectMainCommand{.topic_id = topic,
                           .partition = partition.index,
                           .node = successor,
                           .main_epoch = partition.main_epoch},
          now_ms);
}

void ClusterCore::update_rooms() {
  std::map<NodeId, DiskUse> brokers;
  for (const NodeRecord& node : image_->nodes) {
    if (node.alive && !leaving(node))
      brokers.emplace_hint(brokers.end(), node.id, sessions_.at(node.id).health.disks);
  }
  view_.rooms.known = rooms_of(brokers, view_.ailing).known;
}

void ClusterCore::arrange(std::int64_t now_ms) {
  if (now_ms < next_round_ms_) return;
  next_round_ms_ = now_ms + kRoundMs;
  lead_by_whole_copies(now_ms);
  // Slots and scores are computed from the image, which does not have the open actions yet.
  if (std::ranges::any_of(tried_, [](const auto& each) {
        return each.second.open && each.first.starts_with("copies");
      }))
    return;
  update_rooms();
  unsettled_.update(image_);
  moving_ = static_cast<std::uint32_t>(unsettled_.moving().size());
  // Nodes that start together get time to register their zones before replicas move between them.
  const bool may_spread = now_ms - unrest_ms_ >= kUnrestMs && !image_->balancing_paused;
  if (!may_spread) balancer_.interrupt();
  const std::size_t max_steps =
      limits::kMaxClusterActions - std::min<std::size_t>(tried_.size(), limits::kMaxClusterActions);
  view_.failing_pulls.clear();
  for (const auto& [node, session] : sessions_) {
    for (const PartitionId id : session.health.failing_pulls) view_.failing_pulls.emplace(id, node);
  }
  MoveSlots slots(unsettled_, view_);
  std::vector<Wish> steps = converge(unsettled_, slots, view_, now_ms, max_steps, may_spread);
  if (!steps.empty()) balancer_.replicas_moved(now_ms);
  if (now_ms >= next_look_ms_) {
    next_look_ms_ = now_ms + kSpreadMs;
    Balance balance(*image_, view_);
    evenness_ = {balance.mains.measured(), balance.copies.measured(), balance.off()};
    if (may_spread) balancer_.plan(unsettled_, balance, now_ms);
    evenness_.left = balancer_.progress(unsettled_, view_, now_ms);
  }
  balancer_.start(unsettled_, slots, view_, max_steps, steps);
  for (Wish& step : steps) propose(std::move(step), now_ms);
}

void ClusterCore::propose(Wish wish, std::int64_t now_ms) {
  std::string tag = tag_of(wish);
  const bool failover = wish.holds<NodeLostCommand>() || wish.holds<NodeFoundCommand>() ||
                        wish.holds<ElectMainsCommand>() || wish.holds<JudgeNodeCommand>();
  if (!failover && tried_.size() >= limits::kMaxClusterActions) return;
  const auto [tried, is_new] = tried_.try_emplace(tag);
  if (!is_new && (tried->second.open || now_ms < tried->second.again_ms)) return;
  tried->second = {};
  actions_.push_back({std::move(tag), std::move(wish)});
}

bool ClusterCore::is_open(const std::string& tag) const {
  const auto tried = tried_.find(tag);
  return tried != tried_.end() && tried->second.open;
}

void ClusterCore::done(const std::string& tag, const Status& status, std::int64_t now_ms) {
  const auto tried = tried_.find(tag);
  if (tried == tried_.end()) return;
  if (status) {
    tried_.erase(tried);
  } else {
    tried->second = {.open = false, .again_ms = now_ms + kRetryMs};
  }
}

}  // namespace andyx::server
