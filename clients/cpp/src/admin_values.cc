#include "clients/cpp/src/admin_values.h"

#include <algorithm>

#include "clients/cpp/src/wire_type.h"

namespace andyx::client {
namespace {

std::string text(const flatbuffers::String* in) {
  return in == nullptr ? std::string() : in->str();
}

SubscriptionPartitionInfo partition_info(const protocol::SubscriptionPartitionInfo& in) {
  return {.partition = in.partition(),
          .start_offset = in.start_offset(),
          .committed_offset = in.committed_offset(),
          .floor = in.floor(),
          .answered_above_floor = in.answered_above_floor(),
          .in_flight = in.in_flight(),
          .waiting_redelivery = in.waiting_redelivery(),
          .skipped = in.skipped(),
          .lag_messages = in.lag_messages(),
          .attached_consumer = text(in.attached_consumer()),
          .credit_messages = in.credit_messages(),
          .credit_bytes = in.credit_bytes(),
          .blocked = text(in.blocked()),
          .delayed = in.delayed(),
          .dead_lettered = in.dead_lettered(),
          .lag_bytes = in.lag_bytes(),
          .lag_ms = in.lag_ms(),
          .lost = in.lost(),
          .expired = in.expired(),
          .filtered = in.filtered(),
          .has_position = in.has_position(),
          .stray_offset =
              in.stray_offset() < 0 ? std::nullopt : std::optional<Offset>(in.stray_offset()),
          .paused_at_unconfirmed_acks = in.paused_at_unconfirmed_acks(),
          .paused_by_own_limit = in.paused_by_own_limit(),
          .ttl_expired = in.ttl_expired(),
          .cancelled = in.cancelled()};
}

StorageStatus storage_status(const protocol::StorageStatus& in) {
  return {.shard = in.shard(),
          .state = text(in.state()),
          .fsync = in.fsync(),
          .generation = in.generation(),
          .unflushed_generations = in.unflushed_generations(),
          .written_bytes = in.written_bytes(),
          .disk_bytes = in.disk_bytes(),
          .free_bytes = in.free_bytes(),
          .syncs = in.syncs(),
          .last_sync_us = in.last_sync_us(),
          .crc32c = text(in.crc32c()),
          .crc32c_calls = in.crc32c_calls(),
          .reads = in.reads(),
          .problem = text(in.problem()),
          .remedy = text(in.remedy()),
          .damaged = in.damaged(),
          .scrubbed_us = in.scrubbed_us(),
          .directory = text(in.directory()),
          .replicas = in.replicas()};
}

ClusterNode cluster_node(const protocol::ClusterNode& in) {
  return {.node_id = in.node_id(),
          .host = text(in.host()),
          .port = in.port(),
          .peer_port = in.peer_port(),
          .roles = in.roles(),
          .status = text(in.status()),
          .alive = in.alive(),
          .draining = in.draining(),
          .controller = in.controller(),
          .voter = in.voter(),
          .learner = in.learner(),
          .incarnation = in.incarnation(),
          .version = in.version(),
          .mains = in.mains(),
          .copies = in.copies(),
          .bytes_in = in.bytes_in(),
          .bytes_out = in.bytes_out(),
          .in_rate = in.in_rate(),
          .out_rate = in.out_rate(),
          .disk_bytes = in.disk_bytes(),
          .disk_free_bytes = in.disk_free_bytes(),
          .stored_bytes = in.stored_bytes(),
          .note = text(in.note()),
          .zone = text(in.zone()),
          .server_version = text(in.server_version()),
          // The version is absent if the node has not reported.
          .feature_level =
              in.server_version() == nullptr ? std::nullopt : std::optional(in.feature_level()),
          .verdict = text(in.verdict()),
          .evidence = text(in.evidence()),
          .demoted = in.demoted(),
          .demoted_by_operator = in.demoted_by_operator(),
          .unreachable_from = in.unreachable_from() == nullptr
                                  ? std::vector<NodeId>{}
                                  : std::vector<NodeId>(in.unreachable_from()->begin(),
                                                        in.unreachable_from()->end()),
          .connect_error = text(in.connect_error())};
}

OffsetRange offset_range(const protocol::OffsetRange& in) { return {in.first(), in.last()}; }

PartitionInfo topic_partition(const protocol::PartitionInfo& in) {
  return {.partition = in.partition(),
          .partition_id = in.partition_id(),
          .main = in.main(),
          .main_epoch = in.main_epoch(),
          .version = in.version(),
          .replicas = values(in.replicas()),
          .in_sync = values(in.in_sync()),
          .observers = values(in.observers()),
          .eligible = values(in.eligible()),
          .min_in_sync = in.min_in_sync(),
          .start_offset = in.start_offset(),
          .committed_offset = in.committed_offset(),
          .bytes = in.bytes(),
          .replica_offsets = values(in.replica_offsets()),
          .note = text(in.note()),
          .lost = in.lost(),
          .lost_ranges = values(in.lost_ranges(), offset_range),
          .damaged = values(in.damaged()),
          .discarded = in.discarded(),
          .expired_dead_letters = in.expired_dead_letters(),
          .held_back_by = text(in.held_back_by()),
          .local_start_offset = in.start_offset() + in.remote_offsets(),
          .uploaded_offset = in.uploaded_offset(),
          .remote_bytes = in.remote_bytes(),
          .indexed_offset = in.indexed_offset() < 0
                                ? std::nullopt
                                : std::optional(static_cast<Offset>(in.indexed_offset())),
          .holds = values(in.holds(), [](const flatbuffers::String& hold) { return hold.str(); }),
          .mirror = text(in.mirror()),
          .skipped_offsets = in.skipped_offsets()};
}

ConsumerInfo attached_consumer(const protocol::ConsumerInfo& in) {
  return {.name = text(in.name()),
          .address = text(in.address()),
          .priority = in.priority(),
          .attached_us = in.attached_us(),
          .active = values(in.active())};
}

LoopStatus loop_status(const protocol::LoopStatus& in) {
  return {.loop = in.loop(),
          .connections = in.connections(),
          .partitions = in.partitions(),
          .mailbox = in.mailbox(),
          .cached_bytes = in.cached_bytes()};
}

NodeUnevenness unevenness(const protocol::NodeUnevenness& in) {
  return {in.node_id(), in.copies(), in.score(), in.number(), in.measured()};
}

Setting setting(const protocol::Setting& in) {
  return {text(in.key()), text(in.value()), text(in.origin())};
}

}  // namespace

TopicInfo topic_info(const protocol::TopicInfo& in) {
  return {.topic = text(in.topic()),
          .topic_id = in.topic_id(),
          .created_us = in.created_us(),
          .partitions = values(in.partitions(), topic_partition),
          .compacted = in.compacted()};
}

CompactionStatus compaction_status_of(const protocol::CompactionReply& in) {
  const auto replica = [](const protocol::CompactionInfo& one) {
    return ReplicaCompaction{.partition = one.partition(),
                             .node_id = one.node_id(),
                             .note = text(one.note()),
                             .pending = one.pending(),
                             .running = one.running(),
                             .clean_offset = one.clean_offset(),
                             .target_offset = one.target_offset(),
                             .done_bytes = one.done_bytes(),
                             .total_bytes = one.total_bytes(),
                             .dirty_bytes = one.dirty_bytes(),
                             .stored_bytes = one.stored_bytes(),
                             .lag_ms = one.lag_ms(),
                             .error = text(one.error())};
  };
  return {.topic = text(in.topic()),
          .compacted = in.compacted(),
          .replicas = values(in.replicas(), replica)};
}

BackupStatus backup_status_of(const protocol::BackupReply& in) {
  BackupStatus status{.last_backup = in.last_backup(),
                      .now_us = in.now_us(),
                      .backed_up_us = in.backed_up_us(),
                      .attempted_us = in.attempted_us(),
                      .pending_bytes = in.pending_bytes(),
                      .checked_us = in.checked_us(),
                      .verified_us = in.verified_us()};
  if (in.verify_requested_us() != 0) {
    const auto line = [](const flatbuffers::String& one) { return one.str(); };
    status.verification = BackupVerification{.requested_us = in.verify_requested_us(),
                                             .running = in.verify_running(),
                                             .failure = text(in.verify_failure()),
                                             .objects = in.verify_objects(),
                                             .bytes = in.verify_bytes(),
                                             .repaired = in.verify_repaired(),
                                             .replaced = values(in.verify_replaced(), line),
                                             .damaged = values(in.verify_damaged(), line)};
  }
  if (in.problem_code() != 0) {
    status.problem = Error{.code = static_cast<ErrorCode>(in.problem_code()),
                           .message = text(in.problem()),
                           .specific_remedy = text(in.remedy())};
  }
  return status;
}

std::vector<BackupInfo> backups_of(const protocol::BackupReply& in) {
  return values(in.backups(), [](const protocol::BackupInfo& one) {
    return BackupInfo{
        .backup = one.backup(), .time_us = one.time_us(), .consistent = one.consistent()};
  });
}

ErasureStatus erasure_status_of(const protocol::ErasureReply& in) {
  const auto node = [](const protocol::ErasureInfo& one) {
    return NodeErasure{.node_id = one.node_id(),
                       .note = text(one.note()),
                       .incarnation = one.incarnation(),
                       .requested_pass = one.requested_pass(),
                       .started_passes = one.started_passes(),
                       .ended_passes = one.ended_passes(),
                       .done_generations = one.done_generations(),
                       .total_generations = one.total_generations(),
                       .freed_bytes = one.freed_bytes(),
                       .written_bytes = one.written_bytes(),
                       .erased_until_us = one.erased_until_us(),
                       .error = text(one.error())};
  };
  return {.nodes = values(in.nodes(), node)};
}

DeliverySettings delivery_settings(const protocol::DeliverySettings* in) {
  const auto value = [in](std::int64_t (protocol::DeliverySettings::*field)() const) {
    return in == nullptr ? 0U
                         : static_cast<std::uint32_t>(std::max<std::int64_t>((in->*field)(), 0));
  };
  return {.ack_timeout_ms = value(&protocol::DeliverySettings::ack_timeout_ms),
          .max_deliveries = value(&protocol::DeliverySettings::max_deliveries),
          .backoff_ms = value(&protocol::DeliverySettings::backoff_ms),
          .max_backoff_ms = value(&protocol::DeliverySettings::max_backoff_ms),
          .where = in == nullptr ? "" : text(in->filter_where()),
          .key = in == nullptr ? "" : text(in->filter_key()),
          .delete_after_idle_ms = value(&protocol::DeliverySettings::delete_after_idle_ms),
          .max_unconfirmed_acks = value(&protocol::DeliverySettings::max_unconfirmed_acks),
          .max_rate = value(&protocol::DeliverySettings::max_rate),
          .max_age_ms = static_cast<std::uint64_t>(
              in == nullptr ? 0 : std::max<std::int64_t>(in->max_age_ms(), 0)),
          .dead_letter_expired = in != nullptr && in->dead_letter_expired() > 0};
}

SubscriptionInfo subscription_info(const protocol::SubscriptionInfo& in) {
  return {.topic = text(in.topic()),
          .name = text(in.name()),
          .subscription_id = in.subscription_id(),
          .type = type_in(in),
          .mode = static_cast<SubscriptionMode>(in.mode()),
          .created_us = in.created_us(),
          .partitions = values(in.partitions(), partition_info),
          .key_ordered = in.key_ordered(),
          .consumers = values(in.consumers(), attached_consumer),
          .note = text(in.note()),
          .delivery = delivery_settings(in.delivery()),
          .paused = in.paused(),
          .paused_until_us = in.paused_until_us()};
}

ProducerInfo producer_info(const protocol::ProducerInfo& in) {
  return {.name = text(in.name()),
          .instance = static_cast<ProducerInstance>(in.instance()),
          .producer_id = in.producer_id(),
          .producer_epoch = in.producer_epoch(),
          .created_us = in.created_us(),
          .connected = in.connected(),
          .note = {}};
}

NodeStatus node_status_of(const protocol::NodeStatusReply& in) {
  return {.node_id = in.node_id(),
          .cluster_id = text(in.cluster_id()),
          .incarnation = in.incarnation(),
          .server_version = text(in.server_version()),
          .listen = text(in.listen()),
          .advertise = text(in.advertise()),
          .uptime_ms = in.uptime_ms(),
          .rss_bytes = in.rss_bytes(),
          .cpu_us = in.cpu_us(),
          .connections = in.connections(),
          .topics = in.topics(),
          .partitions = in.partitions(),
          .metadata_version = in.metadata_version(),
          .loops = values(in.loops(), loop_status),
          .storage = values(in.storage(), storage_status)};
}

ClusterStatus cluster_status_of(const protocol::ClusterStatusReply& in) {
  ClusterStatus out{.cluster_id = text(in.cluster_id()),
                    .status = text(in.status()),
                    .controller = in.controller(),
                    .controller_epoch = in.controller_epoch(),
                    .version = in.version(),
                    .voters = values(in.voters()),
                    .nodes = values(in.nodes(), cluster_node),
                    .partitions = in.partitions(),
                    .under_replicated = in.under_replicated(),
                    .without_main = in.without_main(),
                    .balancing_paused = in.balancing_paused(),
                    .moves = in.moves(),
                    .by_traffic = in.by_traffic(),
                    .by_disk = in.by_disk(),
                    .uneven = values(in.uneven(), unevenness),
                    .note = text(in.note()),
                    .metadata_store = text(in.metadata_store()),
                    .feature_level = in.feature_level(),
                    .discarded = in.discarded(),
                    .zone_violations = in.zone_violations(),
                    .voters_violate_zones = in.voters_violate_zones(),
                    .healthy = in.healthy(),
                    .move_rate = in.move_rate(),
                    .replicas_to_move = in.replicas_to_move(),
                    .seconds_to_move = in.seconds_to_move(),
                    .bytes_to_move = in.bytes_to_move(),
                    .upgrade_held = in.upgrade_held(),
                    .automatic_demotion = in.automatic_demotion()};
  if (in.notes() != nullptr) {
    for (const flatbuffers::String* note : *in.notes()) out.notes.push_back(note->str());
  }
  return out;
}

ScopeInfo scope_info(const protocol::ScopeInfo& in) {
  ScopeInfo out{
      .path = text(in.path()),
      .description = text(in.description()),
      .active = in.active(),
      .created_us = in.created_us(),
      .children = in.children(),
      .settings = values(in.settings(), setting),
      .retention = {},
      .retention_origin = text(in.retention_origin()),
      .retention_suspended = in.retention_suspended(),
      .protected_topics = values(in.protected_topics(),
                                 [](const flatbuffers::String& topic) { return topic.str(); }),
      .protected_topic_count = in.protected_topic_count()};
  if (const auto* policy = in.retention()) {
    out.retention = RetentionPolicy{policy->soft_ms(), policy->hard_ms(), policy->size_bytes()};
  }
  return out;
}

protocol::Start start_of(const Start& start) {
  return {static_cast<protocol::StartKind>(start.kind), start.value};
}

}  // namespace andyx::client
