#include "server/cluster/cluster_controller.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "protocol/net/loop.h"
#include "server/base/log.h"
#include "server/core/cluster/voters.h"
#include "server/core/metadata/metadata_peer.h"

namespace andyx::server {
namespace {

// A learner that lacks no more than this has caught up: the rest is on its way. One that has
// confirmed nothing yet has not, however short the log is: it may not be there at all.
constexpr raft::Index kCaughtUpEntries = 100;

std::int64_t now_ms() { return static_cast<std::int64_t>(net::boottime_ns() / 1'000'000); }

NodeHealth health_of(const NodeReport& report) {
  return {.version = report.version,
          .image_hash = report.image_hash,
          .oldest_write_ms = report.oldest_write_ms,
          .slowest_loop_ms = report.slowest_loop_ms,
          .failing_pulls = report.failing_pulls,
          .damaged = report.damaged,
          .stopping = report.stopping,
          .metadata_stopped = !report.metadata_stopped.empty(),
          .load = report.load,
          .feature_level = report.feature_level,
          .connection = report.connection,
          .disks = {report.disk_bytes, report.disk_free_bytes},
          .unready_indexes = report.unready_indexes,
          .holds_upgrade = report.holds_upgrade,
          .observations = report.observations};
}

raft::ConfChange conf_change(const VoterChange& change) {
  using raft::ConfChangeType;
  auto type = ConfChangeType::kRemove;
  switch (change.kind) {
    case VoterChange::Kind::kPromote:
      type = ConfChangeType::kAddVoter;
      break;
    case VoterChange::Kind::kAddLearner:
    case VoterChange::Kind::kDemote:
      type = ConfChangeType::kAddLearner;
      break;
    case VoterChange::Kind::kRemove:
      break;
  }
  return {.changes = {{type, change.peer}}, .context = {}};
}

const char* voter_change_text(VoterChange::Kind kind) {
  switch (kind) {
    case VoterChange::Kind::kAddLearner:
      return "add as learner";
    case VoterChange::Kind::kPromote:
      return "promote to voter";
    case VoterChange::Kind::kDemote:
      return "demote to learner";
    case VoterChange::Kind::kRemove:
      return "remove";
  }
  return "";
}

bool stores_nothing(const NodeReport& report) {
  return report.oldest_write_ms == std::numeric_limits<std::uint32_t>::max();
}

// Returns the voters that can write and have all metadata.
std::vector<raft::PeerId> voters_that_store(const Image& image, std::vector<raft::PeerId> voters,
                                            const std::map<NodeId, NodeReport>& reports) {
  std::erase_if(voters, [&](raft::PeerId voter) {
    const auto node = node_with(image, voter);
    if (!node || !node->alive || !reports.contains(node->id)) return true;
    const NodeReport& report = reports.at(node->id);
    return stores_nothing(report) || report.stopping || !report.metadata_stopped.empty() ||
           report.version != image.position;
  });
  return voters;
}

}  // namespace

ClusterController::ClusterController(net::Loop& loop, Controller& controller, MetadataGroup* group,
                                     ClusterControllerOptions options)
    : loop_(loop),
      controller_(controller),
      group_(group),
      options_(options),
      core_(ClusterOptions{.self = options.self,
                           .session_ms = options.failure_timeout.ms,
                           .closed_ms = options.failure_timeout.scale(ClusterOptions{}.closed_ms),
                           .hang_ms = options.failure_timeout.scale(ClusterOptions{}.hang_ms)}) {}

ClusterController::~ClusterController() = default;

void ClusterController::start() {
  ticks_ = loop_.timer();
  ticks_->start(options_.tick_ms, options_.tick_ms, [this] { tick(); });
  looks_ = loop_.timer();
  looks_->start(options_.group_ms, options_.group_ms, [this] { look_at_group(); });
}

void ClusterController::stop() {
  stopping_ = true;
  ticks_.reset();
  looks_.reset();
}

void ClusterController::image(std::shared_ptr<const Image> image) {
  image_ = std::move(image);
  for (const NodeRecord& node : image_->nodes) {
    if (node.alive)
      away_since_.erase(node.id);
    else
      away_since_.emplace(node.id, now_ms());
  }
  core_.image(image_, now_ms());
  act();
}

void ClusterController::role(bool leading) {
  leading_ = leading;
  departures_ = {};
  if (leading)
    core_.lead(now_ms());
  else
    core_.follow();
  if (!leading) {
    const std::lock_guard lock(mutex_);
    reports_.clear();
    astray_.clear();
    findings_.clear();
  }
  act();
}

void ClusterController::session_granted(std::uint32_t session_ms) {
  core_.session_granted(session_ms, now_ms());
}

// A new controller takes every node for starting until it has heard from the observers.
void ClusterController::verdict_told(NodeVerdict verdict) {
  if (verdict != NodeVerdict::kStarting) own_verdict_ = verdict;
}

void ClusterController::probe_answered(NodeId node, std::uint64_t incarnation) {
  if (const auto record = image_->find_node(node); record && record->incarnation == incarnation)
    core_.probe_answered(node, now_ms());
}

bool ClusterController::can_control(const NodeRecord& node) const {
  return group_ == nullptr ? (node.roles & kMetadataRole) != 0
                           : std::ranges::contains(voters_, peer_of(node));
}

// Returns the other nodes that could be the controller and have nothing against them.
std::vector<NodeId> ClusterController::healthy_successors() const {
  const std::lock_guard lock(mutex_);
  std::vector<NodeId> nodes;
  for (const NodeRecord& node : image_->nodes) {
    const auto found = findings_.find(node.id);
    const bool is_sick = found != findings_.end() && found->second.is_sick();
    if (can_control(node) && node.id != options_.self && core_.view().may_lead(*image_, node.id) &&
        !is_sick)
      nodes.push_back(node.id);
  }
  return nodes;
}

void ClusterController::hand_over() {
  std::vector<NodeId> nodes = healthy_successors();
  // A node that is offline only because this one does not hear it may be the last that runs.
  if (std::ranges::all_of(nodes, [this](NodeId node) { return core_.is_silent(node, now_ms()); })) {
    for (const NodeRecord& node : image_->nodes) {
      if (!node.alive && can_control(node) && core_.is_unheard(node.id, now_ms()))
        nodes.push_back(node.id);
    }
  }
  if (nodes.empty() || stopping_) return;
  log::warn(
      "handing the controller's role to another node, because this one is demoted or "
      "receives too few heartbeats");
  if (group_ == nullptr) return controller_.stand_aside();
  group_->transfer_leader(peer_of(*image_->find_node(nodes[transfers_++ % nodes.size()])));
}

raft::PeerId ClusterController::successor() const {
  if (!leading_ || group_ == nullptr) return raft::kNone;
  if (const auto healthy = healthy_successors(); !healthy.empty())
    return peer_of(*image_->find_node(healthy.front()));
  const std::lock_guard lock(mutex_);
  const auto could_lead = [this](raft::PeerId voter) {
    const auto node = node_with(*image_, voter);
    return node && node->id != options_.self && node->alive;
  };
  auto found = std::ranges::find_if(voters_, [&](raft::PeerId voter) {
    return could_lead(voter) && !core_.view().starting.contains(node_of(voter));
  });
  if (found == voters_.end()) found = std::ranges::find_if(voters_, could_lead);
  return found == voters_.end() ? raft::kNone : *found;
}

void ClusterController::resign() {
  if (const raft::PeerId to = successor(); to != raft::kNone) group_->transfer_leader(to);
}

Status ClusterController::prepare_removal(NodeId node) {
  if (!leading_) return fail(ErrorCode::kOverloaded, "the new controller is not ready yet");
  return departures_.prepare_removal(*image_, node, now_ms());
}

Result<NodeSessions::Answer> ClusterController::heartbeat(NodeId node, std::uint64_t incarnation,
                                                          const NodeReport& report) {
  if (!leading_ || !controller_.leading()) {
    return std::unexpected(
        Error{ErrorCode::kNotController, "this node is not the controller", controller_.leader()});
  }
  const auto known = image_->find_node(node);
  if (!known) {
    return fail(ErrorCode::kUnknownNode,
                "node " + std::to_string(node) + " is not a member of this cluster");
  }
  const bool stands = core_.heartbeat(node, incarnation, health_of(report), now_ms());
  if (known->incarnation != incarnation) {
    return fail(ErrorCode::kNodeConflict,
                "node " + std::to_string(node) + " has registered as incarnation " +
                    std::to_string(known->incarnation) + ", not " + std::to_string(incarnation));
  }
  const std::string astray = tell_astray(node);
  follow_findings();
  if (stands && !report.stopping && report.metadata_stopped.empty())
    departures_.heartbeat(node, report.version);
  {
    const std::lock_guard lock(mutex_);
    // An election must not pass a key index that the status already reports as not ready.
    if (reports_[node].unready_indexes != report.unready_indexes)
      controller_.set_rooms(core_.view().rooms);
    reports_[node] = report;
  }
  if (node == options_.self && stores_nothing(report)) leave_full_disk();
  act();
  if (!stands) {
    return fail(ErrorCode::kTimedOut, "the session of node " + std::to_string(node) +
                                          " has expired and will be renewed shortly");
  }
  return Answer{.controller = options_.self,
                .epoch = controller_.epoch(),
                .tail = image_->position,
                .session_ms = options_.failure_timeout.ms,
                .astray = astray,
                .verdict = core_.verdicts().verdict_of(node)};
}

void ClusterController::follow_findings() {
  const std::lock_guard lock(mutex_);
  if (findings_ != core_.verdicts().findings()) findings_ = core_.verdicts().findings();
}

// A controller with a full disk rejects new topics and subscriptions for the whole cluster. Raft
// drops proposals during a transfer, so a failed one is repeated only later, and with another
// voter.
void ClusterController::leave_full_disk() {
  constexpr std::int64_t kTransferIntervalMs = 2'000;
  if (group_ == nullptr || now_ms() < next_transfer_ms_) return;
  std::unique_lock lock(mutex_);
  std::vector<raft::PeerId> candidates = voters_that_store(*image_, voters_, reports_);
  lock.unlock();
  std::erase_if(candidates, [this](raft::PeerId peer) {
    return core_.view().starting.contains(node_of(peer));
  });
  if (candidates.empty()) return;
  next_transfer_ms_ = now_ms() + kTransferIntervalMs;
  group_->transfer_leader(candidates[transfers_++ % candidates.size()]);
}

// What a node is told of its image, and the log once for each that is found. Where it is this node
// that went astray, it is told, and nobody else is.
std::string ClusterController::tell_astray(NodeId node) {
  std::map<NodeId, std::string> found = core_.view().astray;
  if (const std::string mine = core_.self_astray(); !mine.empty()) found = {{options_.self, mine}};
  {
    const std::lock_guard lock(mutex_);
    // A node that learns of it while it starts exits, and the status must still say why.
    for (const auto& [id, how] : astray_) {
      if (const auto record = image_->find_node(id); record && !record->alive)
        found.emplace(id, how);
    }
    std::swap(astray_, found);
  }
  for (const auto& [id, how] : astray_) {
    if (!found.contains(id))
      log::error("a node's metadata has diverged from the cluster's",
                 {{"node", id}, {"message", how}});
  }
  const auto told = astray_.find(node);
  return told == astray_.end() ? std::string() : told->second;
}

void ClusterController::connection_closed(NodeId node, std::uint64_t connection) {
  core_.connection_closed(node, now_ms(), connection);
}

void ClusterController::tick() {
  core_.tick(now_ms());
  departures_.tick(now_ms());
  follow_findings();
  act();
  if (core_.take_resignation()) hand_over();
  controller_.set_rooms(core_.view().rooms);
  const std::lock_guard lock(mutex_);
  moving_ = core_.moving();
  evenness_ = core_.evenness();
}

void ClusterController::act() {
  constexpr std::size_t kMaxLogged = 16;
  std::vector<ClusterAction> actions = core_.take_actions();
  if (actions.size() > kMaxLogged)
    log::info("controller actions", {{"count", actions.size()}, {"first", actions.front().tag}});
  for (ClusterAction& action : actions) {
    if (stopping_) continue;
    if (actions.size() <= kMaxLogged || action.wish.holds<NodeLostCommand>())
      log::info("controller action", {{"what", action.tag}});
    controller_.decide(std::move(action.wish), [this, tag = action.tag](Status status) {
      if (!status) {
        log::warn(
            "controller action failed",
            {{"what", tag}, {"error", status.error().name()}, {"message", status.error().message}});
      }
      core_.done(tag, status, now_ms());
    });
  }
}

// ---- The voters ----

void ClusterController::meet_peers(const Image& image) {
  if (group_ == nullptr) return;
  for (const NodeRecord& node : image.nodes) {
    if (node.id == options_.self || node.peer_port == 0 || node.left_behind) continue;
    const net::Address address{node.host, node.peer_port};
    auto& met = met_[peer_of(node)];
    if (met.host == address.host && met.port == address.port) continue;
    met = address;
    group_->add_peer(peer_of(node), address);
  }
  for (auto it = met_.begin(); it != met_.end();) {
    if (const auto node = node_with(image, it->first); node && !node->left_behind) {
      ++it;
      continue;
    }
    group_->remove_peer(it->first);
    it = met_.erase(it);
  }
}

void ClusterController::look_at_group() {
  if (group_ == nullptr || std::exchange(looking_, true)) return;
  group_->status([this](raft::NodeStatus status) {
    loop_.post([this, status = std::move(status)] {
      looking_ = false;
      if (!stopping_) group_seen(status);
    });
  });
}

void ClusterController::group_seen(const raft::NodeStatus& status) {
  {
    const std::lock_guard lock(mutex_);
    voters_ = status.conf.voters;
    members_ = {nodes_of(status.conf.voters, *image_), nodes_of(status.conf.learners, *image_),
                node_of(status.soft.leader), nodes_of(status.unconnected, *image_)};
  }
  if (failed_) return hand_leadership_on(status);
  if (leading_) {
    std::map<NodeId, std::uint32_t> responses;
    for (const auto& [peer, progress] : status.progress) {
      if (const auto node = node_with(*image_, peer); node && node->id != options_.self)
        responses.emplace(node->id, progress.responses);
    }
    core_.raft_seen(nodes_of(status.conf.voters, *image_), responses, now_ms());
  }
  if (!leading_ || changing_ || !status.conf.voters_outgoing.empty()) return;
  std::vector<MetadataNode> nodes;
  for (const NodeRecord& node : image_->nodes) {
    if ((node.roles & kMetadataRole) == 0 || node.peer_port == 0) continue;
    const auto progress = status.progress.find(peer_of(node));
    const auto away = away_since_.find(node.id);
    nodes.push_back({.peer = peer_of(node),
                     .alive = node.alive,
                     .draining = node.draining,
                     .caught_up = progress != status.progress.end() && progress->second.match > 0 &&
                                  progress->second.match + kCaughtUpEntries >= status.last_index,
                     .away_since_ms = away == away_since_.end() ? 0 : away->second,
                     .leaving = departures_.is_leaving(node.id)});
  }
  const auto self = image_->find_node(options_.self);
  if (!self) return;
  const auto change = next_voter_change(nodes, status.conf.voters, status.conf.learners,
                                        peer_of(*self), now_ms(), ZoneMap(*image_));
  if (!departures_.review(*image_, status.conf.voters, change)) return;
  log::info("changing the metadata voters", {{"what", voter_change_text(change->kind)},
                                             {"node", node_of(change->peer)},
                                             {"peer", change->peer}});
  changing_ = true;
  group_->change(conf_change(*change), [this] { loop_.post([this] { changing_ = false; }); });
}

// A peer whose controller has failed still votes and stores, but the metadata would have no
// controller for as long as it leads the group.
void ClusterController::hand_leadership_on(const raft::NodeStatus& status) {
  if (status.soft.role != raft::Role::kLeader) return;
  raft::PeerId best = raft::kNone;
  raft::Index furthest = 0;
  for (const raft::PeerId voter : status.conf.voters) {
    const auto progress = status.progress.find(voter);
    const auto node = node_with(*image_, voter);
    if (progress == status.progress.end() || !node || node->id == options_.self || !node->alive)
      continue;
    if (best != raft::kNone && progress->second.match <= furthest) continue;
    best = voter;
    furthest = progress->second.match;
  }
  if (best != raft::kNone) group_->transfer_leader(best);
}

// ---- For descriptions ----

ClusterController::Members ClusterController::members() const {
  const std::lock_guard lock(mutex_);
  return members_;
}

std::map<NodeId, NodeReport> ClusterController::reports() const {
  const std::lock_guard lock(mutex_);
  return reports_;
}

std::map<NodeId, std::string> ClusterController::astray() const {
  const std::lock_guard lock(mutex_);
  return astray_;
}

Findings ClusterController::findings() const {
  const std::lock_guard lock(mutex_);
  return findings_;
}

std::uint32_t ClusterController::moving() const {
  const std::lock_guard lock(mutex_);
  return moving_;
}

ClusterCore::Evenness ClusterController::evenness() const {
  const std::lock_guard lock(mutex_);
  return evenness_;
}

}  // namespace andyx::server
