#include "server/app/cluster_parts.h"

#include <algorithm>
#include <cassert>
#include <limits>
#include <utility>

#include "server/app/cluster_entry.h"
#include "server/app/removal_mark.h"
#include "server/base/log.h"
#include "server/base/storage_trouble.h"
#include "server/broker/assembly/loop_load.h"
#include "server/broker/disks/disk_reports.h"
#include "server/broker/disks/disk_set.h"
#include "server/broker/loop/core_loop.h"
#include "server/cluster/remote_metadata_log.h"
#include "server/core/metadata/metadata_peer.h"
#include "server/core/metadata/removed_nodes.h"
#include "server/metadata/raft_metadata_log.h"

namespace andyx::server {
namespace {

constexpr int kSayRefusedAfter = 10;    // heartbeats
constexpr std::uint32_t kLeaveMs = 50;  // between the steps of a node that stops
// How long a node can be stuck before it suspends its service, at the default failure timeout.
constexpr std::uint64_t kStalledAfterMs = 5'000;
// How long a node waits before it counts as isolated, and between its disconnects of clients.
constexpr std::uint64_t kIsolatedAfterMs = 6'000;
// A new deployment, such as a new pod, usually has a new address. By default, Java keeps using the
// previous one for this long, whatever the lifetime of the DNS record is.
constexpr std::uint64_t kClientDnsCacheMs = 30'000;

// Returns whether a main needs the controller before it can commit without `node`, whose stop may
// end the controller's majority.
bool awaits_release(const Image& image, NodeId node) {
  return std::ranges::any_of(image.loads.replicas_of(node).list(), [&](const PartitionRef& ref) {
    const PartitionRecord& partition = image.partition(ref);
    return holds(partition.eligible, node) && partition.in_sync.size() >= partition.min_in_sync;
  });
}

}  // namespace

// The Raft group, by this node's peer.
class ClusterParts::Group final : public MetadataGroup {
 public:
  explicit Group(RaftMetadataLog& log) : log_(log) {}

  void status(std::move_only_function<void(raft::NodeStatus)> done) override {
    log_.status(std::move(done));
  }
  void change(raft::ConfChange change, std::move_only_function<void()> done) override {
    log_.propose_conf_change(std::move(change),
                             [done = std::move(done)](raft::ProposalResult) mutable { done(); });
  }
  void add_peer(raft::PeerId peer, const net::Address& address) override {
    log_.add_peer({peer, address});
  }
  void remove_peer(raft::PeerId peer) override { log_.remove_peer(peer); }
  void transfer_leader(raft::PeerId to) override { log_.transfer_leader(to); }

 private:
  RaftMetadataLog& log_;
};

ClusterParts::ClusterParts(Node& node, net::Loop& loop, std::vector<net::Address> known)
    : node_(node),
      loop_(loop),
      links_(NodeLinks::create(loop, link_options(node), this)),
      peers_(MetadataPeers::create(*links_, node.config.node_id, std::move(known))),
      link_(*links_, peers_, heard_ms_, node.config.failure_timeout),
      progress_(node.config.failure_timeout.scale(kStalledAfterMs)),
      is_deployed_again_(is_deployed_again(*node.shard, node.config.deployment_id)),
      isolation_(node.config.failure_timeout.scale(kIsolatedAfterMs)) {}

ClusterParts::~ClusterParts() = default;

std::unique_ptr<MetadataLog> ClusterParts::remote_log() {
  RemoteMetadataLogOptions options;
  options.call_timeout_ms = node_.config.failure_timeout.scale(options.call_timeout_ms);
  auto log = std::make_unique<RemoteMetadataLog>(loop_, peers_, options);
  remote_ = log.get();
  return log;
}

void ClusterParts::set_controller(Controller& controller) {
  std::vector<KafkaListener> listeners;
  for (const KafkaListenerConfig& listener : node_.config.kafka.listeners)
    listeners.push_back({listener.name, listener.advertise.host, listener.advertise.port});
  if ((node_.config.roles & kBrokerRole) != 0) announcer_.set_listeners(std::move(listeners));
  const FailureTimeout timeout = node_.config.failure_timeout;
  if (node_.raft != nullptr) group_ = std::make_unique<Group>(*node_.raft);
  cluster_ = std::make_unique<ClusterController>(
      loop_, controller, group_.get(),
      ClusterControllerOptions{.self = node_.config.node_id, .failure_timeout = timeout});
  controller.guard_removals([this](NodeId node) { return cluster_->prepare_removal(node); });
  replication_ = std::make_unique<NodeReplication>(
      controller, timeout, [this] { return heard_ms_.load(std::memory_order_relaxed); },
      [this] { beat_soon(); });
  Heartbeats::Inputs inputs;
  inputs.report = [this] {
    suspend_or_resume();
    return report();
  };
  inputs.leader = [&controller] { return controller.leader(); };
  inputs.local = cluster_.get();
  inputs.heard = [this, &controller](const NodeSessions::Answer& answer) {
    if (!answer.astray.empty()) {
      controller.give_up({ErrorCode::kCorrupt,
                          "node " + std::to_string(node_.config.node_id) + ' ' + answer.astray +
                              "; it no longer acts as a main or controller. " + kRejoinAdvice});
    }
    announce();
    if (remote_ != nullptr) {
      remote_->tail_is(answer.tail);
      remote_->leader_is(answer.controller);
    }
    // Who does not follow the metadata cannot know whether it is still main of anything.
    if (!metadata_stopped_.empty()) return;
    follow_verdict(answer.verdict);
    heard_ms_.store(heartbeats_->heard_controller_ms(), std::memory_order_relaxed);
    extend_lease(answer);
    isolation_.reset();
    replication_->set_successors({});
    replication_->set_others_down(false);
    cluster_->session_granted(answer.session_ms);
    progress_.controller_has(answer.tail, net::boottime_ns() / 1'000'000);
  };
  // With every heartbeat; and a few times while a node that comes back is being registered.
  inputs.refused = [said = std::string(), times = 0](const Error& error) mutable {
    if (std::exchange(said, error.message) != error.message) times = 0;
    if (++times != kSayRefusedAfter) return;
    log::error("the controller rejects this node's heartbeats",
               {{"error", error.name()}, {"message", error.message}, {"remedy", error.remedy()}});
  };
  heartbeats_ = std::make_unique<Heartbeats>(loop_, peers_,
                                             HeartbeatsOptions{.self = node_.config.node_id,
                                                               .incarnation = node_.incarnation,
                                                               .failure_timeout = timeout},
                                             std::move(inputs));
  node_.sessions = cluster_.get();
  node_.cluster = cluster_.get();
  node_.replication = replication_.get();
}

// Behind a firewall, this node's packets can still reach clients whose requests no longer arrive.
// Kafka clients would wait for a minute before they ask another node.
void ClusterParts::follow_verdict(NodeVerdict verdict) {
  constexpr std::uint64_t kBeatsUntilMainsHaveMoved = 3;
  cluster_->verdict_told(verdict);
  unreachable_beats_ = verdict == NodeVerdict::kUnreachable ? unreachable_beats_ + 1 : 0;
  if (unreachable_beats_ != kBeatsUntilMainsHaveMoved) return;
  const Error reason{
      .code = ErrorCode::kConnectionLost,
      .message = "node " + std::to_string(node_.config.node_id) +
                 " disconnects its clients, because the other nodes cannot reach it",
      .specific_remedy = "Connect to another node. Run andyx-cli problems for the cause."};
  log::error(reason.message, {{"remedy", reason.specific_remedy}});
  on_suspended_(reason);
}

// Any thread. Thousands of partitions can ask for it at a time.
void ClusterParts::beat_soon() {
  if (beat_posted_.exchange(true)) return;
  loop_.post([this] {
    beat_posted_ = false;
    if (heartbeats_) heartbeats_->beat_now();
  });
}

// The lease ends before the controller can replace this node, whether for its silence or for a sync
// that hangs. A node with such a sync may not be able to apply that decision.
void ClusterParts::extend_lease(const NodeSessions::Answer& answer) {
  if (answer.sent_ms == 0) return;
  const FailureTimeout timeout{std::min(node_.config.failure_timeout.ms, answer.session_ms)};
  const std::uint64_t sync_start_ms =
      (net::boottime_ns() / 1'000 - node_.shard->status().sync_running_us) / 1'000;
  const auto hang_ms = static_cast<std::uint64_t>(timeout.scale(ClusterOptions{}.hang_ms));
  lease_grantor_ = answer.controller;
  replication_->extend_lease(answer.tail,
                             std::min(answer.sent_ms + timeout.ms, sync_start_ms + hang_ms));
}

// The controller ends a session 200 ms after its connection has closed, long before the lease would
// expire.
void ClusterParts::on_down(NodeId node, const Error& /*reason*/) {
  if (node != lease_grantor_ || !heartbeats_) return;
  lease_grantor_ = 0;
  replication_->revoke_lease();
  loop_.post([this] {
    if (heartbeats_) heartbeats_->beat_now();
  });
}

void ClusterParts::follow_removal() {
  if (is_removed_ || !on_rejected_) return;
  is_removed_ = node_.introductions->with([](const Whereabouts& all) { return all.is_removed(); });
  if (!is_removed_) return;
  // If the pool is full, the next call tries again.
  is_removed_ = node_.read_pool->submit([&shard = *node_.shard] { mark_removed(shard); });
  on_rejected_(removed_node_error(node_.config.node_id));
}

// Returns why clients must use other nodes, or an empty string if this one can serve them.
std::string ClusterParts::why_stalled() const {
  // A node that counts as offline would never be added to the Raft group.
  if (!registered_) return {};
  if (progress_.stalled()) return "it cannot apply metadata updates";
  // Without a Raft peer, a node applies metadata even if its disk hangs. It remains useful only for
  // what no other node can take over: reading its partitions, and being the controller.
  if (node_.shard->status().sync_running_us / 1'000 <
      node_.config.failure_timeout.scale(kStalledAfterMs))
    return {};
  const auto image = node_.controller->image();
  const NodeId self = node_.config.node_id;
  // Outdated metadata does not show that other nodes have taken over.
  if (image->loads.of(self).mains > 0 && !progress_.lags() && !node_.hold.suspended()) return {};
  for (const NodeRecord& other : image->nodes) {
    if (other.id != self && other.alive && (other.roles & kMetadataRole) != 0)
      return "its disk does not complete writes";
  }
  return {};
}

void ClusterParts::suspend_or_resume() {
  // The delay lets a node respond to the request for its own removal.
  constexpr std::uint64_t kLeaveAfterRemovalMs = 2'000;
  follow_removal();
  if (!is_removed_ && (!registered_ || node_.controller->image()->find_node(node_.config.node_id)))
    member_at_ms_ = loop_.now_ms();
  const bool removed = loop_.now_ms() > member_at_ms_ + kLeaveAfterRemovalMs;
  const std::string why = removed ? "it was removed from the cluster" : why_stalled();
  // A controller never declares itself offline, so clients would still be directed to it.
  if (!why.empty() && node_.controller->leading()) {
    cluster_->resign();
    node_.controller->stand_aside();
  }
  if (node_.hold.suspended() == !why.empty()) return;
  if (why.empty()) {
    node_.hold.resume();
    return log::info("this node has recovered and serves clients again");
  }
  Error reason{
      .code = ErrorCode::kUnreachable,
      .message = "node " + std::to_string(node_.config.node_id) +
                 " does not serve clients, because " + why,
      .specific_remedy =
          removed
              ? "Connect to another node. " +
                    removed_node_error(node_.config.node_id).specific_remedy
              : "Connect to another node. Check this node's disk and its connections to the metadata nodes; it resumes automatically."};
  log::error(reason.message, {{"remedy", reason.specific_remedy}});
  node_.hold.suspend(reason);
  reason.code = ErrorCode::kConnectionLost;  // writes in flight may have been stored
  on_suspended_(reason);
}

bool ClusterParts::has_controller() const {
  const std::uint64_t heard_ms = heard_ms_.load(std::memory_order_relaxed);
  return heard_ms != 0 &&
         net::boottime_ns() / 1'000'000 < heard_ms + node_.config.failure_timeout.ms;
}

// A lost connection is the only signal that makes every client ask another node for metadata.
void ClusterParts::check_isolation(std::vector<Sighting> sightings) {
  constexpr std::uint64_t kThreePingsMs = 1'500;
  if (!registered_ || has_controller()) return;
  for (Sighting& each : sightings) {
    if (node_.introductions->pings().has_pinged(each.expected_node, kThreePingsMs,
                                                net::boottime_ms()))
      each.refused = false;
  }
  const bool was_isolated = !isolation_.successors().empty();
  const bool disconnects = isolation_.probed(*node_.controller->image(), sightings, loop_.now_ms());
  replication_->set_successors(isolation_.successors());
  replication_->set_others_down(!isolation_.has_candidates());
  if (!disconnects) return;
  const Error reason{
      .code = ErrorCode::kConnectionLost,
      .message = "node " + std::to_string(node_.config.node_id) +
                 " disconnects its clients, because the cluster may be working without it",
      .specific_remedy =
          "Connect to another node. Check the other nodes, and this node's connections to them."};
  if (!was_isolated) log::error(reason.message, {{"remedy", reason.specific_remedy}});
  on_suspended_(reason);
}

void ClusterParts::start(std::function<void(const Error&)> rejected,
                         std::function<void(const Error&)> suspended) {
  on_suspended_ = std::move(suspended);
  on_rejected_ = rejected;
  MemberWatch::Inputs inputs;
  inputs.has_controller = [this] { return has_controller(); };
  inputs.probed = [this](const std::vector<Sighting>& sightings) {
    follow_removal();
    check_isolation(sightings);
    if (!registered_) {
      if (const Status latest = check_latest_start(node_, sightings, node_.cluster_id); !latest)
        on_rejected_(latest.error());
    }
    for (const Sighting& each : sightings) {
      if (each.answer)
        cluster_->probe_answered(each.expected_node, each.answer->card.endpoint.incarnation);
    }
    if (!has_controller()) voter_watch_.probed(sightings);
  };
  inputs.registered = [this] { return registered_.load(); };
  inputs.addresses_changed = [this] { use_addresses(); };
  inputs.rejected = std::move(rejected);
  watch_ = std::make_unique<MemberWatch>(loop_, *node_.introductions, link_options(node_),
                                         std::move(inputs));
  peer_watch_ = std::make_unique<PeerWatch>(loop_, link_options(node_),
                                            node_.config.failure_timeout, [this] { beat_soon(); });
  clock_ =
      std::make_unique<ClockWatch>(loop_, peer_watch_->links(), link_options(node_), node_.clock);
  use_addresses();
  cluster_->start();
  heartbeats_->start();
}

void ClusterParts::image(const std::shared_ptr<const Image>& image) {
  node_.introductions->with([&](Whereabouts& whereabouts) { whereabouts.image(image); });
  follow_removal();
  use_addresses();
  cluster_->image(image);
  voter_watch_.image(*image);
  progress_.applied(image->position);
  others_ = other_nodes(*image, node_.config.node_id);
  keep_others();
  // The controller is in the middle of applying its log.
  if (!node_.config.kafka.listeners.empty()) loop_.post([this] { announce(); });
}

void ClusterParts::announce() {
  if (heartbeats_) announcer_.announce(*node_.controller, node_.config.node_id, node_.incarnation);
}

void ClusterParts::use_addresses() {
  if (!links_) return;
  const auto addressed =
      node_.introductions->with([](const Whereabouts& all) { return all.addressed(); });
  links_->image_moved(*addressed);
  if (peer_watch_) peer_watch_->set_image(addressed);
  if (clock_) clock_->set_image(addressed);
  peers_->image_moved(*addressed);
  cluster_->meet_peers(*addressed);
}

void ClusterParts::registered() {
  registered_ = true;
  node_.introductions->with([](Whereabouts& whereabouts) { whereabouts.settle(); });
  loop_.post([this] { use_addresses(); });
}

// Off the loop, one after the other: a slow disk must not hold up heartbeats.
void ClusterParts::keep_others() {
  if (keeping_ || others_ == kept_) return;
  keeping_ = node_.read_pool->submit([this, others = others_]() mutable {
    if (auto written = write_known_nodes(node_.config.data_dir, others); !written)
      log::warn("could not save the addresses of the other nodes",
                {{"message", written.error().message}});
    loop_.post([this, others = std::move(others)]() mutable {
      kept_ = std::move(others);
      keeping_ = false;
      keep_others();
    });
  });
}

void ClusterParts::role(bool leading) { cluster_->role(leading); }

void ClusterParts::metadata_failed(const Error& error) {
  metadata_stopped_ = error.message;
  cluster_->controller_failed();
  if (heartbeats_) heartbeats_->beat_now();
}

// The controller goes on using the cluster's parts until it has stopped: only what needs the loop
// ends here.
void ClusterParts::close() {
  peers_->close();
  link_.close();
  heartbeats_.reset();
  watch_.reset();
  clock_.reset();
  peer_watch_.reset();
  leaving_.reset();
  cluster_->stop();
  links_.reset();
}

void ClusterParts::stopping() {
  stopping_ = true;
  loop_.post([this] {
    if (!heartbeats_) return;
    leaving_ = loop_.timer();
    leaving_->start(0, kLeaveMs, [this] { leave(); });
  });
}

// The controller is told again and again: it may be another one by now.
void ClusterParts::leave() {
  heartbeats_->beat_now();
  const auto self = node_.controller->image()->find_node(node_.config.node_id);
  if (leads_movable()) return;
  const bool lost = !self || !self->alive;
  const bool alone = node_.controller->leading() && cluster_->successor() == 0;
  if ((lost && !awaits_release(*node_.controller->image(), node_.config.node_id)) || alone)
    may_stop_ = true;
  cluster_->resign();
}

bool ClusterParts::leads_movable() const {
  const auto image = node_.controller->image();
  const NodeId self = node_.config.node_id;
  for (const PartitionRef& ref : image->loads.replicas_of(self).list()) {
    const PartitionRecord& partition = image->partition(ref);
    if (partition.main != self) continue;
    const auto could_lead = [&](NodeId other) {
      const auto node = image->find_node(other);
      return other != self && node && node->alive;
    };
    if (std::ranges::any_of(partition.in_sync, could_lead)) return true;
  }
  return false;
}

std::uint32_t ClusterParts::slowest_loop_ms() const {
  assert(node_.loops.empty() || node_.loops.size() == node_.config.cores);
  const std::uint64_t now_ms = net::boottime_ns() / 1'000'000;
  std::uint64_t slowest = 0;
  for (const auto& loop : node_.loops) {
    const std::uint64_t turned_ms = loop->turned_ms();
    if (turned_ms != 0 && turned_ms < now_ms) slowest = std::max(slowest, now_ms - turned_ms);
  }
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(slowest, ~std::uint32_t{0}));
}

Observations ClusterParts::observe(const storage::ShardStatus& storage) {
  const std::uint64_t uptime_ms = (net::monotonic_ns() - node_.started_ns) / 1'000'000;
  Observations observations{.peers = peer_watch_->observations(),
                            .unconnected_voters = cluster_->members().unconnected,
                            .has_new_address = is_deployed_again_ && uptime_ms < kClientDnsCacheMs};
  const std::uint64_t now_ms = net::boottime_ms();
  commit_times_.add(0, storage, now_ms, observations);
  if (node_.disks == nullptr || node_.disks->is_single()) return observations;
  const std::vector<DiskState> disks = node_.disks->states();
  for (std::size_t disk = 1; disk < disks.size(); ++disk) {
    if (disks[disk].is_offline() || disks[disk].replicas == 0) continue;
    commit_times_.add(disk, disks[disk].status, now_ms, observations);
  }
  return observations;
}

NodeReport ClusterParts::report() {
  const auto image = node_.controller->image();
  const auto storage = node_.shard->status();
  const auto load = image->loads.of(node_.config.node_id);
  NodeReport report;
  report.version = image->position;
  report.image_hash = image->hash();
  // A shard that has stopped for good finishes nothing any more, and one whose disk is full takes
  // nothing: others lead until there is room.
  const bool takes_nothing =
      storage.error == ErrorCode::kStorageFailed || storage.error == ErrorCode::kDiskFull;
  report.oldest_write_ms = takes_nothing
                               ? std::numeric_limits<std::uint32_t>::max()
                               : static_cast<std::uint32_t>(storage.sync_running_us / 1'000);
  report.slowest_loop_ms = slowest_loop_ms();
  report.failing_pulls = replication_->failing();
  report.damaged = replication_->damaged();
  report.unready_indexes = replication_->unready_indexes();
  report.failing_indexes = replication_->failing_indexes();
  report.partitions = load.copies;
  report.mains = load.mains;
  auto measured = measured_load(node_);
  report.bytes_in = measured.bytes_in;
  report.bytes_out = measured.bytes_out;
  report.load = std::move(measured.load);
  report.disk_bytes = storage.disk_bytes;
  report.disk_free_bytes = storage.free_bytes;
  // The controller moves the mains of a stopping node away, and then treats the node as offline.
  report.stopping = stopping_ || node_.hold.suspended();
  report.metadata_stopped = metadata_stopped_;
  report.storage_problem = why_it_stores_nothing(storage, node_.config.data_dir);
  report.unavailable = static_cast<std::uint32_t>(unavailable_partitions(node_).size());
  report.disk_problems = disk_problems(node_);
  report.expired = node_.expired.of_last_day();
  report.server_version = ANDYX_VERSION;
  report.holds_upgrade = node_.config.hold_upgrade;
  if (peer_watch_) {
    report.observations = observe(storage);
    peer_watch_->set_busy(report.observations.has_recent_commit);
  }
  return report;
}

}  // namespace andyx::server
