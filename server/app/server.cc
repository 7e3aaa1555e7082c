#include "server/app/server.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <iterator>

#include "protocol/auth/cluster_secrets.h"
#include "protocol/auth/crypto.h"
#include "protocol/base/try.h"
#include "server/api/problem_monitor.h"
#include "server/app/backup_start.h"
#include "server/app/clean_stop.h"
#include "server/app/data_directory.h"
#include "server/app/fork.h"
#include "server/app/incomplete_wal.h"
#include "server/app/join_check.h"
#include "server/app/kept_logs.h"
#include "server/app/leftover_logs.h"
#include "server/app/metadata_recovery.h"
#include "server/app/metadata_start.h"
#include "server/app/old_data.h"
#include "server/app/open_disks.h"
#include "server/app/removal_mark.h"
#include "server/app/stored_metadata.h"
#include "server/app/unfinished_restore.h"
#include "server/backup/backups.h"
#include "server/base/jwt_keys.h"
#include "server/base/log.h"
#include "server/base/memory_limit.h"
#include "server/broker/activity/activity_recorder.h"
#include "server/broker/compaction/cleaner.h"
#include "server/broker/disks/disk_commands.h"
#include "server/broker/disks/disk_mover.h"
#include "server/broker/log/abort_index.h"
#include "server/broker/log/due_rows.h"
#include "server/broker/schemas/node_schemas.h"
#include "server/cluster/fallback_metadata_log.h"
#include "server/core/metadata/metadata_peer.h"
#include "server/core/partition/send_pattern.h"
#include "server/kafka/listener/kafka_door.h"
#include "server/kafka/listener/listeners.h"
#include "server/native/native_door.h"
#include "storage/direct_writer.h"

namespace andyx::server {
namespace {

constexpr auto kDrainTime = std::chrono::seconds(3);
constexpr auto kHandOverTime = std::chrono::seconds(2);
constexpr std::size_t kMaxQueuedReads = 100'000;

// Runs `work` on a loop and waits for it.
template <typename T>
T run_on(net::Loop& loop, std::function<T()> work) {
  const net::Promise<T> promise;
  loop.post([promise, &work] { promise.set(work()); });
  return promise.get();
}

std::unexpected<Error> of_setting(std::string_view setting, Error error) {
  error.message.insert(0, std::string(setting) + ": ");
  return std::unexpected(std::move(error));
}

void log_lost_ranges(const Node& node) {
  for (const storage::LostStretch& lost : node.shard->lost()) {
    log::warn(
        "a range of messages is unreadable on this node, and is fetched from other replicas if possible",
        {{"partition", partition_name_on(node, lost.log / 2)},
         {"log", lost.log == data_log(lost.log / 2) ? "messages" : "subscriptions"},
         {"from", lost.from},
         {"to", lost.to}});
  }
}

}  // namespace

Server::Server(Config config, std::shared_ptr<NodeStorage> storage) : storage_(std::move(storage)) {
  node_.config = std::move(config);
  node_.started_ns = net::monotonic_ns();
  node_.hold.hold({.code = ErrorCode::kUnreachable,
                   .message = "the node is starting",
                   .specific_remedy = "Try again shortly, or connect to another node."});
}

Result<std::unique_ptr<Server>> Server::start(Config config,
                                              std::shared_ptr<rocksdb::FileSystem> file_system) {
  const auto storage = rocksdb_storage_with_reserve(config, std::move(file_system));
  return start(std::move(config), storage);
}

Result<std::unique_ptr<Server>> Server::start(Config config,
                                              const std::shared_ptr<NodeStorage>& storage) {
  auto started = start_once(config, storage);
  if (!started && started.error().cause == ErrorCause::kNodeRemoved) {
    ANDYX_TRY(set_removed_directory_aside(config, storage->without_reserve(), started.error()));
    return start_once(std::move(config), storage);
  }
  if (started || started.error().code != ErrorCode::kDataLoss || !config.metadata_store.is_raft())
    return started;
  // An old copy of the directory was put back: the others have what it lacks, if there are any.
  if (!rejoin_metadata({config.data_dir, config.node_id}, storage->without_reserve()))
    return started;
  log::warn("this node has lost stored data and will fetch it from the other nodes",
            {{"why", started.error().message}});
  return start_once(std::move(config), storage);
}

Result<std::unique_ptr<Server>> Server::start_once(Config config,
                                                   std::shared_ptr<NodeStorage> storage,
                                                   std::uint64_t outdated_by) {
  std::unique_ptr<Server> server(new Server(config, storage));
  server->outdated_by_ = outdated_by;
  auto claimed = net::claim_address(server->node_.config.listen);
  if (!claimed) return of_setting("--listen", claimed.error());
  const net::Address address = claimed->address();
  server->claim_ = std::move(*claimed);
  server->node_.address = address;
  server->node_.advertise =
      server->node_.config.advertise.host.empty() ? address : server->node_.config.advertise;
  if (auto prepared = server->prepare_tls(); !prepared) return std::unexpected(prepared.error());
  auto kafka_claims = kafka::claim_listeners(server->node_.config.kafka, server->node_.advertise);
  if (!kafka_claims) return std::unexpected(kafka_claims.error());
  server->kafka_claims_ = std::move(*kafka_claims);
  auto health = HealthListener::start(server->node_);
  if (!health) return std::unexpected(health.error());
  server->health_ = std::move(*health);
  if (auto prepared = server->prepare_access(); !prepared) return std::unexpected(prepared.error());
  ANDYX_TRY(check_upgrade(server->node_));
  ANDYX_TRY(open_remote_storage(server->node_, *server->storage_));
  if (auto opened = server->open_storage(); !opened) return std::unexpected(opened.error());
  ANDYX_TRY(check_upgrade_of_metadata(server->node_));
  ANDYX_TRY(check_join_list(server->node_));
  Status registered = server->start_controller();
  if (registered) registered = server->registration_->register_node();
  if (!registered) {
    const std::uint64_t later = server->find_later_incarnation(registered.error());
    if (later == 0) return std::unexpected(registered.error());
    log::warn(
        "an earlier start of this node had a later time, so one of the clocks was wrong; starting "
        "again with a higher incarnation",
        {{"incarnation", server->node_.incarnation}, {"registered", later}});
    server.reset();
    return start_once(std::move(config), std::move(storage), later);
  }
  ANDYX_TRY(start_backups(server->node_));
  if (auto started = server->start_loops(); !started) return std::unexpected(started.error());
  if (server->entry_->forming()) {
    if (auto formed = server->entry_->await_members(); !formed)
      return std::unexpected(formed.error());
    server->release_hold();
  }
  if (server->node_.backups) server->node_.backups->controller().start();
  return server;
}

// Returns the incarnation because of which the cluster has rejected this start, or 0. The next
// attempt repeats all checks, so it displaces no process that a right clock would not displace.
std::uint64_t Server::find_later_incarnation(const Error& rejection) {
  if (rejection.code != ErrorCode::kNodeConflict || !entry_ || outdated_by_ != 0) return 0;
  std::uint64_t registered = entry_->probe_registered_incarnation();
  if (const auto self =
          controller_ ? controller_->image()->find_node(node_.config.node_id) : nullptr)
    registered = std::max(registered, self->incarnation);
  return registered > node_.incarnation ? registered : 0;
}

Status Server::prepare_access() {
  const AccessConfig& access = node_.config.access;
  node_.cluster_secrets = std::make_shared<auth::ClusterSecrets>(
      access.cluster_secret.empty() ? auth::random_text(40) : access.cluster_secret,
      auth::ClusterSecrets::Files{.current = access.cluster_secret_file,
                                  .previous = access.previous_cluster_secret_file});
  if (!access.cluster_secret.empty()) node_.cluster_secrets->read_again(net::boottime_ms());
  if (!access.jwt.issuer.empty()) {
    auto keys = JwtKeys::open(access.jwt);
    if (!keys)
      return of_setting(access.jwt.keys_file.empty() ? "--jwt-issuer" : "--jwt-keys", keys.error());
    node_.jwt = std::move(*keys);
  }
  if (access.audit_log.empty()) return {};
  auto audit = AuditLog::open(access.audit_log);
  if (!audit) return of_setting("--audit-log", audit.error());
  node_.audit = std::move(*audit);
  return {};
}

Status Server::prepare_tls() {
  const TlsConfig& config = node_.config.tls;
  node_.tls.required = config.required;
  if (!config.certificate.empty()) {
    auto tls = tls::Server::create({.certificate = config.certificate,
                                    .key = config.key,
                                    .authorities = config.client_authorities,
                                    .optional = node_.config.access.required,
                                    .own_authorities = config.authorities});
    if (!tls) return std::unexpected(tls.error());
    node_.tls.server = std::move(*tls);
  }
  for (const KafkaListenerConfig& listener : node_.config.kafka.listeners) {
    if (listener.certificate.empty()) continue;
    auto tls = tls::Server::create({.certificate = listener.certificate,
                                    .key = listener.key,
                                    .authorities = config.client_authorities,
                                    .optional = node_.config.access.required});
    if (!tls) return std::unexpected(as_kafka_tls_error(tls.error()));
    node_.kafka_tls[listener.name] = std::move(*tls);
  }
  if (config.to_nodes || config.required) {  // other nodes want it as well
    const bool has_secret = !node_.config.access.cluster_secret.empty();
    auto tls = tls::Client::create({.files = {.certificate = config.certificate,
                                              .key = config.key,
                                              .authorities = config.authorities},
                                    .omit_unsuitable_certificate = has_secret});
    if (!tls) return std::unexpected(tls.error());
    node_.tls.client = std::move(*tls);
    warn_if_nodes_reject_certificate(node_.config);
  }
  if (config.listen.host.empty()) return {};
  auto claimed = net::claim_address(config.listen);
  if (!claimed) return of_setting("--tls-listen", claimed.error());
  tls_claim_ = std::move(*claimed);
  return {};
}

Status Server::open_storage() {
  const Config& config = node_.config;
  storage::ShardOptions options{
      .directory = config.data_dir,
      .fsync = config.fsync,
      .accept_data_loss = config.accept_data_loss,
      .generation_bytes = config.generation_bytes,
      // The loops keep to limits::kStorageQueueBytes in all; one group may be over it.
      .queue_bytes = 2 * limits::kStorageQueueBytes,
      .min_free_bytes = config.min_free_bytes,
      .busy_poll_us = config.busy_poll_us,
      .sync_interval_us = config.sync_interval_us,
      .stream_interval_us = config.has_sync_interval ? 0 : SendPattern::kSyncIntervalUs,
      .background = node_.pace.background(),
      .erase_within_ms = config.erase_within_ms,
      .index_cache_bytes = index_cache_bytes(config) / (1 + config.disks.size()),
      .direct_io = config.direct_io && storage::suits_direct_io(config.data_dir),
      .sorts_generations = config.sort_batches};
  storage::RecoveryReport report;
  auto shard = storage_->open_shard(options, &report);
  if (!shard && shard.error().code == ErrorCode::kDataLoss &&
      others_have_all_replicas(node_, shard.error())) {
    storage::ShardOptions without_wal = options;
    without_wal.gives_up_wal = true;
    report = {};
    shard = storage_->open_shard(without_wal, &report);
    if (shard) ANDYX_TRY(ends_stay_proved(**shard, false));
  }
  if (!shard) return std::unexpected(shard.error());
  node_.shard = std::move(*shard);
  ANDYX_TRY(reject_unfinished_restore(*node_.shard, config.data_dir));
  // A node with --join replaces its former self instead.
  if (config.join.empty() && is_new_directory(*node_.shard))
    ANDYX_TRY(restore_identity(*node_.shard, config.data_dir, report.was_salvaged));
  const bool fresh = is_new_directory(*node_.shard);
  log::info("storage opened",
            {{"directory", config.data_dir},
             {fresh ? "new" : "clean_stop", fresh || report.clean_stop ? "yes" : "no"},
             {"direct_io", options.direct_io && options.fsync ? "yes" : "no"},
             {"logs", report.logs},
             {"replayed_batches", report.replayed_batches},
             {"replayed_bytes", report.replayed_bytes}});
  auto given_up = open_disks(node_, storage_, options, report);
  ANDYX_TRY(given_up);
  given_up_disks_ = std::move(*given_up);
  if (const Status loaded = node_.incidents.open(*node_.shard); !loaded)
    log::warn("could not read the problems from before this start",
              {{"error", loaded.error().message}});
  for (const std::string& warning : report.warnings) log::warn("storage", {{"message", warning}});
  if (!report.data_loss.empty()) {
    log::error(
        "messages are corrupt or missing on this disk",
        {{"what", report.data_loss},
         {"remedy",
          "they are read again, as after a file was put back, or fetched from other replicas; andyx-cli topic "
          "describe lists any that no replica has"}});
  }
  // Also when the loss was accepted by a start that ended before it came to this.
  if (config.accept_data_loss || !report.data_loss.empty()) {
    if (auto dropped = drop_lost_due_rows(*node_.shard); !dropped)
      return std::unexpected(dropped.error());
  }
  // Giving up a disk must not also return to older metadata.
  if (!given_up_disks_.empty()) node_.config.accept_data_loss = false;
  auto proved = ends_stay_proved(*node_.shard, report.ends_proved);
  if (!proved) return std::unexpected(proved.error());
  ends_proved_ = *proved;
  if (!ends_proved_) {
    log::warn(
        "messages may be missing from the ends of logs; the replicas on this "
        "node stay out of the in-sync sets until they have caught up");
  }
  node_.read_pool = std::make_unique<ReadPool>(
      ReadPool::default_threads(node_.config.cores, memory_limit_bytes(node_.config)),
      kMaxQueuedReads, "andyx-read", node_.pace.background().get());
  node_.schemas =
      std::make_shared<NodeSchemas>(node_.config.cores, memory_limit_bytes(node_.config));
  node_.cleaner = std::make_shared<Cleaner>(*node_.shard, memory_limit_bytes(node_.config),
                                            *node_.pace.background());
  return {};
}

// Returns what this node registers with, after it has checked that it may.
Result<NodeSpec> Server::introduce_node() {
  const auto disk_id = disk_id_of(*node_.shard);
  if (!disk_id) return std::unexpected(disk_id.error());
  const auto incarnation = next_incarnation(*node_.shard, net::wall_time_us(), outdated_by_);
  if (!incarnation) return std::unexpected(incarnation.error());
  node_.incarnation = *incarnation;
  auto starts = read_starts(*node_.shard);
  if (!starts) return std::unexpected(starts.error());
  NodeSpec spec{.node_id = node_.config.node_id,
                .disk_id = *disk_id,
                .incarnation = node_.incarnation,
                .host = node_.advertise.host,
                .port = node_.advertise.port,
                .peer_port = 0,
                .roles = node_.config.roles,
                .intact = ends_proved_,
                .feature_level = kSupportedFeatureLevel,
                .zone = node_.config.zone,
                .starts = std::move(*starts)};
  std::vector<net::Address> listen{node_.address};
  if (tls_claim_) listen.push_back(tls_claim_->address());
  auto entry = ClusterEntry::begin(
      node_, spec, listen, [this](const NodeCard& caller) { stray_guard_.claimed(caller); });
  if (!entry) return std::unexpected(entry.error());
  entry_ = std::move(*entry);
  const auto outdated = entry_->check(spec);
  if (!outdated) return std::unexpected(outdated.error());
  if (!entry_->found_controller()) spec.cold_start_us = net::wall_time_us();
  if (*outdated) spec.intact = ends_proved_ = false;
  // The record of the last start can be lost with the WAL, and a single node cannot rejoin.
  if (node_.config.accept_data_loss && node_.config.join.empty() &&
      !has_known_other_nodes(node_.config.data_dir))
    spec.starts.clear();
  return spec;
}

Status Server::start_controller() {
  auto loop = net::Loop::create();
  if (!loop) return std::unexpected(loop.error());
  control_loop_ = std::move(*loop);
  node_.control_loop = control_loop_.get();
  auto spec = introduce_node();
  if (!spec) return std::unexpected(spec.error());
  ControllerOptions options;
  options.node = std::move(*spec);
  // A proposal must outlast the election of a controller.
  options.patience_ms += node_.config.failure_timeout.ms - FailureTimeout::kDefaultMs;
  known_ = entry_->contacts();
  // A node that is moving sends requests only to the addresses that its probes have verified.
  parts_ = std::make_unique<ClusterParts>(
      node_, *control_loop_, entry_->moving() ? std::vector<net::Address>{} : known_addresses());
  options.peer = &parts_->controller_peer();
  options.check_clock = [this] { return node_.clock.check_confirmed(); };
  auto metadata = open_metadata(options);
  if (!metadata) return std::unexpected(metadata.error());
  entry_->admit(options.node);
  // Repeating the bootstrap would wait for the Raft log, which a node that was left behind receives
  // only after it has registered.
  if (node_.introductions->card().position > 0) options.bootstrap_cluster = {};
  node_.metadata_pulls = MetadataPulls::create(*control_loop_, **metadata);
  if (!node_.metadata_store.empty())
    *metadata = make_fallback_metadata_log(std::move(*metadata), parts_->remote_log());
  controller_ =
      std::make_unique<Controller>(*control_loop_, std::move(*metadata), std::move(options));
  node_.controller = controller_.get();
  parts_->set_controller(*controller_);
  registration_ = std::make_unique<Registration>(node_, *entry_, *parts_, ends_proved_,
                                                 [this] { end(End::kRestart); });
  controller_->on_image([this](std::shared_ptr<const Image> image) { publish(std::move(image)); });
  controller_->on_role([this](bool leading) { parts_->role(leading); });
  controller_->on_failed([this](const Error& error) {
    log::error("metadata processing has stopped on this node",
               {{"error", error.name()}, {"message", error.message}, {"remedy", error.remedy()}});
    parts_->metadata_failed(error);
    if (storage_watch_) storage_watch_->metadata_failed(error);
    send_clients_away();
  });
  control_thread_ = net::Thread("andyx-control", [this] { control_loop_->run(); });
  control_loop_->post([this] {
    const auto rejected = [this](const Error& error) {
      registration_->reject(error);
      // The other nodes would reject every connection of this incarnation.
      if (!registration_->is_alone() || error.cause == ErrorCause::kNodeRemoved || ending_) return;
      log::warn("this node must start again", {{"why", error.message}});
      end(End::kRestart);
    };
    parts_->start(rejected, [this](const Error& why) {
      if (!loops_listen_) return;
      for (auto& each : node_.loops) broker_of(*each).disconnect_clients(why);
      if (http_) http_->disconnect_clients(why);
    });
  });
  return {};
}

Result<std::unique_ptr<MetadataLog>> Server::open_metadata(ControllerOptions& options) {
  const JoinCluster ask = [this](const Config& config, const NodeSpec& node) {
    return join(config.join, node);
  };
  if (auto forked = complete_fork(node_.config, options.node, *node_.shard, *storage_, ask);
      !forked)
    return std::unexpected(forked.error());
  if ((node_.config.roles & kMetadataRole) == 0) {
    auto cluster_id = join_without_peer(node_.config, options.node, *node_.shard, ask);
    if (!cluster_id) return std::unexpected(cluster_id.error());
    node_.cluster_id = *cluster_id;
    return parts_->remote_log();
  }
  if (!node_.config.metadata_store.is_raft()) {
    auto stored = open_stored_metadata(node_, options.node, ask);
    if (!stored) return std::unexpected(stored.error());
    node_.cluster_id = stored->membership.cluster_id;
    node_.metadata_store = std::move(stored->store);
    if (stored->membership.founder) options.bootstrap_cluster = node_.cluster_id;
    options.ttl_ms = node_.config.failure_timeout.scale(kStoreClaimMs);
    log::info("the metadata is stored in a database",
              {{"cluster", node_.cluster_id.text()}, {"store", node_.metadata_store}});
    return std::move(stored->log);
  }
  options.node.peer_port = node_.config.peer_address().port;
  auto metadata = start_metadata_log(node_.config, options.node, *node_.shard, *storage_, ask,
                                     known_addresses(), node_.tls, node_.cluster_secrets);
  if (!metadata && metadata.error().code == ErrorCode::kAddressInUse)
    return of_setting("--peer-listen", metadata.error());
  if (!metadata) return std::unexpected(metadata.error());
  const Membership& membership = metadata->membership;
  node_.cluster_id = membership.cluster_id;
  node_.metadata_group = membership.group;
  node_.raft = metadata->log.get();
  options.node.peer_port = node_.raft->port();
  options.node.peer_life = membership.peer_life;
  if (membership.founder) options.bootstrap_cluster = membership.cluster_id;
  log::info("metadata peer started",
            {{"cluster", node_.cluster_id.text()}, {"peer_port", node_.raft->port()}});
  meet_known_peers();
  return std::move(metadata->log);
}

// Blocks until a node of the cluster has taken this one in.
Result<Joined> Server::join(std::vector<net::Address> addresses, const NodeSpec& node) {
  node_.introductions->with_voter_wait([](VoterWait& wait) { wait.set_joining(true); });
  auto joined = entry_->join(std::move(addresses), node);
  node_.introductions->with_voter_wait([](VoterWait& wait) { wait.set_joining(false); });
  if (!joined) return std::unexpected(joined.error());
  known_ = joined->others;
  parts_->know(known_addresses());
  return joined;
}

// Where nodes were when they were last heard of comes first: whether there ever was one where
// --join says is not known.
std::vector<net::Address> Server::known_addresses() const {
  std::vector<net::Address> addresses;
  for (const KnownNode& known : known_) addresses.push_back(known.address);
  addresses.insert(addresses.end(), node_.config.join.begin(), node_.config.join.end());
  return addresses;
}

// Who has no metadata yet cannot know where the peers are that will send it.
void Server::meet_known_peers() {
  for (const KnownNode& known : known_) {
    if (known.peer_port != 0)
      node_.raft->add_peer(
          {peer_of(known.node, known.peer_life), {known.address.host, known.peer_port}});
  }
}

// Control loop. Before the loops listen they take the image that they open.
void Server::publish(std::shared_ptr<const Image> image) {
  if (applied_) applied_->image(image);  // first: the logs must not be ahead of it
  node_.metadata_pulls->tail_moved(image->position);
  parts_->image(image);
  if (!loops_listen_) return;
  for (auto& loop : node_.loops) {
    loop->net_loop().post([loop = &broker_of(*loop), image] { loop->apply_image(image); });
  }
  if (http_) http_->image(image);
}

// This node does not learn any more who leads what: it would serve old data for ever. In a cluster
// others know.
void Server::send_clients_away() {
  if (!loops_listen_ || controller_->image()->nodes.size() < 2) return;
  log::warn(
      "no longer serving clients or other nodes, because metadata processing "
      "has stopped on this node");
  node_.stopping = true;
  for (auto& loop : node_.loops) {
    loop->net_loop().post([loop = &broker_of(*loop)] {
      loop->send_away({ErrorCode::kShuttingDown, "this node no longer receives metadata updates"});
    });
  }
}

Status Server::find_kept_logs() {
  // The heartbeats already read both members, so only the control loop may change them.
  const auto keep = [this](KeptLogs logs, std::string note) {
    return run_on<Status>(*control_loop_, [&] {
      node_.kept_logs = std::move(logs);
      node_.kept_logs_note = std::move(note);
      return Status{};
    });
  };
  std::vector<PartitionId> unexamined = node_.disks->partitions_with_copies();
  if (registration_->is_alone()) {  // old metadata free nothing
    const auto logs = node_.shard->logs();
    KeptLogs all(logs.begin(), logs.end());
    for (const PartitionId id : unexamined) all.insert(data_log(id));
    return keep(std::move(all), {});
  }
  std::ranges::copy(node_.disks->offline_partitions(), std::back_inserter(unexamined));
  auto kept = logs_to_keep(*node_.shard, *controller_->image(), node_.config.node_id,
                           node_.config.data_dir, unexamined);
  ANDYX_TRY(kept);
  std::string note = describe_kept_logs(*node_.shard, *kept, 10);
  return keep(std::move(*kept), std::move(note));
}

// The heartbeats already iterate over the node's loops, so only the control loop may add them.
Status Server::create_loops() {
  const bool stopped_cleanly = ends_proved_ && has_stopped_cleanly(node_);
  std::vector<std::unique_ptr<CoreLoop>> loops;
  for (std::uint32_t index = 0; index < node_.config.cores; ++index) {
    auto loop = net::Loop::create();
    ANDYX_TRY(loop);
    loops.push_back(std::make_unique<BrokerLoop>(node_, index, std::move(*loop)));
    broker_of(*loops.back()).replication().disk_trust.stopped_cleanly = stopped_cleanly;
  }
  return run_on<Status>(*control_loop_, [&] {
    node_.loops = std::move(loops);
    return Status{};
  });
}

Status Server::start_loops() {
  entry_->stop_listening();
  node_.disks->refresh();
  for (const DiskIndex disk : given_up_disks_) give_up_disk(node_, disk);
  if (node_.config.accept_data_loss) log_lost_ranges(node_);
  // A disk can fail while its logs are examined, which must not end the start.
  for (Status found = find_kept_logs(); !found; found = find_kept_logs()) {
    const std::uint64_t changes = node_.disks->error_changes();
    node_.disks->refresh();
    if (node_.disks->error_changes() == changes) return found;
  }
  node_.make_links = [this](net::Loop& loop, NodeLinks::Events& events) {
    return NodeLinks::create(loop, link_options(node_), &events);
  };
  ANDYX_TRY(create_loops());
  node_.activity = std::make_shared<ActivityRecorder>(node_.config);
  BrokerLoop& sampling = broker_of(*node_.loops.front());
  sampling.set_sampler([this, &sampling] { node_.activity->tick(sampling); });
  const std::vector<NativeDoor*> doors = NativeDoor::open(node_);
  const std::vector<kafka::KafkaDoor*> kafka_doors = kafka::KafkaDoor::open(node_);
  for (auto& loop : node_.loops) {
    loop_threads_.emplace_back("andyx-loop-" + std::to_string(loop->index()),
                               [loop = &broker_of(*loop)] { loop->run(); });
  }
  node_.producer_ids.start(*controller_, *node_.shard, *node_.read_pool,
                           !registration_->is_alone());
  // From here on images reach the loops through publish(). It runs on the control loop, so the
  // first image must be posted from there too: a later one could overtake it otherwise.
  std::vector<net::Promise<Status>> opened;
  auto image = run_on<std::shared_ptr<const Image>>(*control_loop_, [this, &opened] {
    applied_ =
        std::make_unique<AppliedMetadata>(*control_loop_, *node_.shard, node_.config.node_id);
    applied_->image(controller_->image());
    storage_watch_ = std::make_unique<StorageWatch>(*control_loop_, node_, storage_,
                                                    [this] { end(End::kRestart); });
    if (CertificateWatch::is_needed(node_))
      certificate_ = std::make_unique<CertificateWatch>(*control_loop_, node_);
    loops_listen_ = true;
    auto first = controller_->image();
    for (auto& loop : node_.loops) {
      const net::Promise<Status> promise;
      opened.push_back(promise);
      loop->net_loop().post([loop = &broker_of(*loop), first, promise] {
        promise.set(loop->open_partitions(first));
      });
    }
    return first;
  });
  Status outcome;
  for (auto& one : opened) {
    if (auto status = one.get(); !status && outcome) outcome = status;
  }
  if (!outcome) return outcome;
  drop_orphan_logs(*node_.shard, *image, node_.kept_logs);
  drop_orphan_due_rows(*node_.shard, *image, node_.kept_logs);
  drop_orphan_abort_rows(*node_.shard, *image, node_.kept_logs);
  node_.disks->release_unclaimed([this](PartitionId id) {
    return registration_->is_alone() || node_.kept_logs.contains(data_log(id));
  });
  if (registration_->is_alone()) {
    for (auto& loop : node_.loops)
      loop->net_loop().post([loop = &broker_of(*loop)] { free_leftovers_when_registered(*loop); });
  }
  disk_mover_ = std::make_unique<DiskMover>(node_, disks_of);
  node_.disk_commands->start();
  monitor_problems(*node_.loops.front());
  // A node that waits for others to join keeps clients out until then.
  if (!entry_->forming()) release_hold();
  for (NativeDoor* door : doors) {
    auto listening = run_on<Status>(door->loop().net_loop(), [&] {
      auto open = door->listen(node_.address, node_.tls.required);
      return open && tls_claim_ ? door->listen(tls_claim_->address(), true) : open;
    });
    if (!listening) return listening;
  }
  for (kafka::KafkaDoor* door : kafka_doors) {
    auto listening = run_on<Status>(door->loop().net_loop(), [door] { return door->start(); });
    if (!listening) return of_setting("--kafka-listen", listening.error());
  }
  for (const KafkaListenerConfig& listener : node_.config.kafka.listeners) {
    log::info("serving Kafka clients", {{"name", listener.name},
                                        {"listen", listener.listen.text()},
                                        {"advertise", listener.advertise.text()}});
  }
  const std::string socket = node_.config.data_dir + "/admin.sock";
  const auto to_owner = run_on<Status>(doors.front()->loop().net_loop(),
                                       [&] { return doors.front()->listen_to_owner(socket); });
  if (!to_owner)
    log::warn("could not open the admin socket", {{"message", to_owner.error().message}});
  auto http = HttpService::start(node_, health_.get(), image);
  if (!http) return std::unexpected(http.error());
  run_on<bool>(*control_loop_, [&] {
    http_ = std::move(*http);
    if (http_) http_->image(controller_->image());
    return true;
  });
  if (tls_claim_) log::info("serving with TLS", {{"listen", tls_claim_->address().text()}});
  return {};
}

void Server::release_hold() {
  run_on<bool>(*control_loop_, [this] {
    stray_guard_.start();
    return true;
  });
}

// They have a dedicated loop, because a hung --data-dir can hold up any other.
void Server::watch_signals() {
  auto loop = net::Loop::create();
  if (!loop) return log::warn("cannot watch signals", {{"error", loop.error().message}});
  signal_loop_ = std::move(*loop);
  signal_thread_ = net::Thread("andyx-signals", [this] { signal_loop_->run(); });
  run_on<bool>(*signal_loop_, [this] {
    signals_ = net::watch_termination(*signal_loop_, [this](int number) {
      if (number == SIGHUP) {
        const std::lock_guard lock(reload_mutex_);
        if (!can_reload_) return;
        control_loop_->post([this] {
          if (certificate_) return certificate_->look();
          log::info(
              "ignored SIGHUP: there are no certificates, keys or secrets to reload, and "
              "options are read only at startup");
        });
        return;
      }
      log::info("stopping", {{"signal", number}});
      signalled_ = true;
      end(End::kSignal);
    });
    return true;
  });
}

void Server::stop_watching_signals() {
  if (!signal_thread_.joinable()) return;
  run_on<bool>(*signal_loop_, [this] {
    signals_.reset();
    std::signal(SIGHUP, SIG_IGN);  // which ends a process that does not watch it
    return true;
  });
  signal_loop_->stop();
  signal_thread_.join();
}

void Server::end(End how) {
  if (!ending_.exchange(true)) end_.set(how);
}

Server::End Server::wait_for_end() { return end_.get(); }

bool Server::loops_have_turned() {
  if (!loop_probe_.expired()) return false;
  const auto probe = std::make_shared<bool>();
  loop_probe_ = probe;
  const auto post = [&probe](net::Loop& loop) {
    loop.post([held = probe]() mutable { held.reset(); });
  };
  post(*control_loop_);
  for (auto& loop : node_.loops) post(loop->net_loop());
  return true;
}

// In a cluster the mains of this node go to others before it takes no more.
void Server::hand_over() {
  if (controller_->image()->nodes.size() < 2) return;
  parts_->stopping();
  const auto deadline = net::steady_now() + kHandOverTime;
  while (!parts_->may_stop() && net::steady_now() < deadline) net::sleep_for(kLookTime);
}

void Server::drain_loops() {
  if (http_) http_->take_no_more();
  std::vector<net::Promise<>> drained;
  for (auto& loop : node_.loops) {
    const net::Promise<> promise;
    drained.push_back(promise);
    loop->net_loop().post(
        [loop = &broker_of(*loop), promise] { loop->drain([promise] { promise.set(); }); });
  }
  auto deadline = net::steady_now() + kDrainTime;
  for (auto& one : drained) {
    if (!one.wait_until(deadline))
      log::warn("some pending writes did not complete before shutdown");
  }
  // Answers cross from loop to loop: one more turn of each brings them to their connections.
  for (auto& loop : node_.loops) run_on<bool>(loop->net_loop(), [] { return true; });
  std::vector<net::Promise<>> closed;
  for (auto& loop : node_.loops) {
    const net::Promise<> promise;
    closed.push_back(promise);
    loop->net_loop().post([loop = &broker_of(*loop), promise] {
      loop->close_sessions([promise] { promise.set(); });
    });
  }
  for (auto& one : closed) one.wait_until(deadline + std::chrono::seconds(1));
}

void Server::stop_threads() {
  if (controller_ && control_thread_.joinable()) {
    const net::Promise<> stopped;  // it may come after we gave up waiting
    controller_->stop([stopped] { stopped.set(); });
    stopped.wait_for(std::chrono::seconds(1));
  }
  if (http_) http_->stop();
  for (auto& loop : node_.loops) broker_of(*loop).stop();
  for (auto& thread : loop_threads_) thread.join();
  loop_threads_.clear();
  if (control_thread_.joinable()) {
    run_on<bool>(*control_loop_, [this] {
      certificate_.reset();
      storage_watch_.reset();
      stray_guard_.close();
      node_.metadata_pulls->close();
      if (applied_) applied_->close();
      parts_->close();
      return true;
    });
  }
  {
    const std::lock_guard lock(reload_mutex_);
    can_reload_ = false;
  }
  if (control_loop_) control_loop_->stop();
  if (control_thread_.joinable()) control_thread_.join();
}

Status Server::stop() {
  if (std::exchange(stopped_, true)) return {};
  node_.stopping = true;
  if (entry_) entry_->stop_listening();
  if (!loop_threads_.empty()) {
    hand_over();
    drain_loops();
  }
  if (node_.disks != nullptr) node_.disks->stop_waiting();
  if (node_.disk_commands) node_.disk_commands->stop();
  disk_mover_.reset();
  stop_threads();
  if (node_.backups) node_.backups->stop();
  if (node_.remote) node_.remote->stop();
  controller_.reset();
  node_.controller = nullptr;
  node_.raft = nullptr;
  node_.metadata_pulls.reset();
  node_.sessions = nullptr;
  node_.cluster = nullptr;
  node_.replication = nullptr;
  node_.cleaner.reset();
  if (node_.read_pool) node_.read_pool->stop();  // Its last jobs still use the pointer.
  node_.read_pool.reset();
  if (node_.schemas) node_.schemas->stop();
  node_.incidents.save();
  const auto is_current = [](const auto& loop) { return broker_of(*loop).has_current_replicas(); };
  if (loops_listen_ && std::ranges::all_of(node_.loops, is_current)) record_clean_stop(node_);
  // The loops' write queues are told of what is still under way, so they end after the shard.
  auto closed = node_.shard ? node_.shard->close() : Status{};
  if (http_) http_->release();
  for (auto& loop : node_.loops) broker_of(*loop).release();
  http_.reset();
  health_.reset();
  node_.loops.clear();
  parts_.reset();
  applied_.reset();
  control_loop_.reset();
  return closed;
}

Server::~Server() {
  std::ignore = stop();  // A caller that needs the result has already called it.
  stop_watching_signals();
}

}  // namespace andyx::server
