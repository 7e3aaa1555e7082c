#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "protocol/base/count_text.h"
#include "protocol/base/limits.h"
#include "server/core/metadata/apply_partitions.h"
#include "server/core/metadata/deleted_topics.h"
#include "server/core/metadata/distances.h"
#include "server/core/metadata/given_up.h"
#include "server/core/metadata/key_versions.h"
#include "server/core/metadata/lineage.h"
#include "server/core/metadata/removed_nodes.h"
#include "server/core/metadata/replacement.h"
#include "server/core/metadata/replay_rules.h"
#include "server/core/metadata/topic_growth.h"
#include "server/core/metadata/unknown_node.h"
#include "server/core/metadata/zone_map.h"
#include "server/core/replication/record_rules.h"

namespace andyx::server {
namespace {

// Returns whether the node has every committed message, and no running replica can prove that.
bool is_last_member(const ReplicationRecord& record, NodeId node) {
  const auto is_member = [&record](NodeId id) {
    return record.is_in_sync(id) || record.is_eligible(id);
  };
  return is_member(node) && std::ranges::none_of(record.replicas, [&](const ReplicaMember& other) {
           return other.node != node && other.alive && is_member(other.node);
         });
}

// A new incarnation leads its partitions under a new main epoch (design, "Changing the main"): what
// the old one may still have had in memory can never be taken for what the new one writes. One that
// lost what was durable leaves the in-sync sets; but not where a partition lives on it alone, by
// the wish of who created it.
void take_incarnation(Image& image, const RegisterNodeCommand& command, bool outdated,
                      TimeUs time_us) {
  const NodeId node = command.node_id;
  const bool needs_proof = follows_rule(image, ReplayRule::kUnprovedKeyVersionsAreSkipped);
  const bool skips_everywhere = needs_proof && command.cold_start_us != 0;
  // No clock is confirmed yet. A majority reports such a start, so the latest time is late enough.
  if (skips_everywhere) note_cold_start(image, std::max(time_us, command.cold_start_us));
  std::map<TopicId, TimeUs> older_states;
  const auto lives_here_alone = [&image, node](const Topic& topic,
                                               const ReplicationRecord& record) {
    const auto only = [node](NodeId other) { return other == node; };
    // A reassignment can give one partition fewer replicas than its topic has.
    const bool is_single =
        follows_rule(image, ReplayRule::kSingleReplicaStaysInSync) && record.replicas.size() == 1;
    return (is_single || topic.replication_factor == 1 || topic.async) &&
           std::ranges::all_of(record.in_sync, only) && std::ranges::all_of(record.eligible, only);
  };
  change_partitions(image, node, [&](const Topic& topic, ReplicationRecord& record) {
    const bool is_complete = command.intact && !outdated;
    const bool intact = is_complete || lives_here_alone(topic, record);
    if (topic.effective.key_index && intact && !skips_everywhere) {
      const bool may_be_older = !is_complete || (needs_proof && is_last_member(record, node));
      TimeUs& until_us = older_states[topic.id];
      until_us = std::max(until_us, may_be_older ? time_us : command.cold_start_us);
    }
    node_registered(record, node, command.incarnation, intact);
  });
  for (const auto& [topic, until_us] : older_states) note_older_state(image, topic, until_us);
}

// The node's replicas start empty. If one was the last with all messages, the partition continues
// from another replica that is online, or empty if it has no other replica.
void take_empty_disk(Image& image, const RegisterNodeCommand& command, TimeUs time_us) {
  const NodeId node = command.node_id;
  std::set<TopicId> outdated, given_up;
  change_partitions(image, node, [&](const Topic& topic, ReplicationRecord& record) {
    // The main may have been waiting for this replica to verify its own disk.
    if (record.is_eligible(node) && follows_rule(image, ReplayRule::kUnprovedKeyVersionsAreSkipped))
      outdated.insert(topic.id);
    node_registered(record, node, command.incarnation, false);
    if (record.main != 0 || !record.eligible.empty()) return;
    given_up.insert(topic.id);
    const auto best = std::ranges::find_if(record.replicas, [&](const ReplicaMember& member) {
      return member.alive && (member.node != node || record.replicas.size() == 1);
    });
    if (best != record.replicas.end() && force_main(record, best->node)) outdated.insert(topic.id);
  });
  for (const TopicId topic : outdated) note_older_state(image, topic, time_us);
  for (const TopicId topic : given_up) note_given_up(image, topic, time_us);
}

// The same incarnation, after its session was given up.
void take_back(Image& image, NodeId node) {
  change_partitions(image, node, [node](const Topic&, ReplicationRecord& record) {
    session_found(record, node);
  });
}

Status check_room(const Image& image) {
  if (image.nodes.size() < limits::kMaxNodes) return {};
  return fail(
      ErrorCode::kLimitReached,
      "the cluster has reached its limit of " + std::to_string(image.nodes.size()) + " nodes",
      "Remove nodes that are no longer used.");
}

// A registration that was long under way must not bring an earlier life back: the sets would hold
// members that are not there, and who lives now would be refused everywhere.
Status check_not_ended(const NodeRecord& known, const RegisterNodeCommand& command) {
  if (command.incarnation >= known.incarnation) return {};
  return fail(ErrorCode::kNodeConflict,
              "node " + std::to_string(known.id) + " has been restarted: incarnation " +
                  std::to_string(command.incarnation) + " is outdated, and the current one is " +
                  std::to_string(known.incarnation),
              "Stop the outdated process of that node.");
}

bool checks_disks(const Image& image) {
  return follows_rule(image, ReplayRule::kRegistrationsCheckDisks);
}

Status check_replacement(const Image& image, const NodeRecord& known) {
  if (known.alive) {
    return fail(ErrorCode::kNodeConflict,
                "node id " + std::to_string(known.id) + " is already used by the node at " +
                    known.host + ':' + std::to_string(known.port) + ", which is online",
                "Give each node its own --node-id. To replace that node, stop it first.");
  }
  return known.replaceable ? Status{} : check_replaceable(image, known.id);
}

// An old copy of a data directory has forgotten votes and messages. At a new address, it is
// probably a copy that was started by mistake, so it must not lose anything silently.
Status check_old_copy(const Image& image, const NodeRecord& known,
                      const RegisterNodeCommand& command) {
  const bool outdated = is_outdated(command.starts, known.incarnation);
  // This is how a snapshot of a running node returns, after Raft has noticed that it is behind.
  const bool lost_state = command.new_peer && !command.intact && !known.left_behind;
  if ((outdated || lost_state) && (command.host != known.host || command.port != known.port)) {
    if (auto status = check_replacement(image, known); !status) return status;
  }
  if (!outdated || command.peer_port == 0 || command.new_peer) return {};
  return would_lose_data(
      known.id,
      "the data directory of node " + std::to_string(known.id) +
          " is older than that node's last start",
      "Stop the node, run andyx-server metadata rejoin, and start it again. If it is the only node, start it once with --accept-data-loss instead.");
}

Status check_node(const Image& image, const RegisterNodeCommand& command) {
  const std::string which = "node " + std::to_string(command.node_id);
  if (command.node_id == 0)
    return fail(ErrorCode::kBadArgument, "0 is not a valid node id",
                "Specify a node id of 1 or higher.");
  if (command.incarnation == 0) {
    return fail(ErrorCode::kBadArgument, which + " has no incarnation number",
                "Specify an incarnation of 1 or higher.");
  }
  if (command.roles == 0 || (command.roles & ~kAllRoles) != 0) {
    return fail(ErrorCode::kBadArgument, which + " has no roles or an unknown role",
                "Specify one or more of the roles broker, metadata and balancer.");
  }
  if (command.disk_id.is_zero()) {
    return fail(ErrorCode::kBadArgument, which + " has no disk id",
                "Specify the disk id of the node's data directory.");
  }
  if (const auto removed = image.removed_nodes.find(command.disk_id))
    return std::unexpected(removed_node_error(removed->id));
  if (const auto owner = other_owner_of_disk(image, command.node_id, command.disk_id);
      owner && follows_rule(image, ReplayRule::kDiskHasOneNodeId)) {
    return fail(ErrorCode::kNodeConflict,
                which + " has the data directory of node " + std::to_string(*owner),
                "Specify --node-id " + std::to_string(*owner) +
                    ", or start a new node with an empty data directory.");
  }
  const std::size_t host_bytes = command.host.size();
  if (host_bytes == 0 || host_bytes > limits::kMaxHostBytes || command.port == 0) {
    return fail(ErrorCode::kBadArgument, which + " advertises an invalid address",
                "Set --advertise to a host of 1 to " + std::to_string(limits::kMaxHostBytes) +
                    " bytes and a port other than 0.");
  }
  if (const auto known = image.nodes.find(command.node_id)) {
    const bool same_disk = known->disk_id == command.disk_id;
    if (same_disk || command.empty) {
      if (auto status = check_not_ended(*known, command); !status) return status;
      if (!same_disk) return check_replacement(image, *known);
      return checks_disks(image) ? check_old_copy(image, *known, command) : Status{};
    }
    return fail(ErrorCode::kNodeConflict,
                which + " is registered with a different data directory (disk id " +
                    known->disk_id.text() + ")",
                "Start the node with its original data directory, or give it a new node "
                "id.");
  }
  return check_room(image);
}

Status check_feature_level(const Image& image, const RegisterNodeCommand& command) {
  if (command.feature_level >= image.feature_level) return {};
  return fail(ErrorCode::kUnsupportedVersion,
              "node " + std::to_string(command.node_id) +
                  " runs a version that is too old for this cluster, which uses feature level " +
                  std::to_string(std::to_underlying(image.feature_level)),
              "Upgrade this node to the version that the other nodes run.");
}

Status check_change_of(const Image& image, NodeId node) {
  if (image.find_node(node)) return {};
  return unknown_node(image, node);
}

}  // namespace

Outcome BootstrapCommand::apply(Image& image, TimeUs) const {
  if (cluster_id.is_zero())
    return refused(ErrorCode::kBadArgument, "the cluster id must not be zero");
  if (!image.cluster_id.is_zero()) {
    return refused(ErrorCode::kBadArgument,
                   "the cluster has already been bootstrapped with id " + image.cluster_id.text());
  }
  image.cluster_id = cluster_id;
  return {};
}

Outcome RegisterNodeCommand::apply(Image& image, TimeUs time_us) const {
  if (auto status = check_node(image, *this); !status) return {.status = status};
  if (auto status = check_feature_level(image, *this); !status) return {.status = status};
  const auto known = image.nodes.find(node_id);
  NodeRecord node;
  node.id = node_id;
  node.disk_id = disk_id;
  node.incarnation = incarnation;
  node.host = host;
  node.port = port;
  node.registered_us = time_us;
  node.peer_port = peer_port;
  node.roles = roles;
  node.peer_life = peer_life;
  if (follows_rule(image, ReplayRule::kRegistrationsHaveZones)) {
    if (auto status = check_zone_name(zone); !status) return {.status = status};
    node.zone = zone;
  }
  if (known) {
    node.draining = known->draining;
    node.demoted_by_operator = known->demoted_by_operator;
    if (known->verdict == NodeVerdict::kSlow &&
        follows_rule(image, ReplayRule::kSlowVerdictOutlastsRestart))
      node.verdict = known->verdict;
  }
  if (known && known->incarnation == node.incarnation) {
    node.verdict = known->verdict;
    node.registered_us = known->registered_us;
    node.kafka_listeners = known->kafka_listeners;
    if (checks_disks(image)) node.peer_life = std::max(peer_life, known->peer_life);
    if (!known->alive) take_back(image, node.id);
  } else if (known) {
    skip_topic_ids(image, time_us);
    if (checks_disks(image) && new_peer) node.peer_life = std::max(peer_life, known->peer_life + 1);
    if (known->disk_id != disk_id)
      take_empty_disk(image, *this, time_us);
    else
      take_incarnation(image, *this, checks_disks(image) && is_outdated(starts, known->incarnation),
                       time_us);
  } else if (const auto removed = last_removed_node(image, node_id)) {
    // The other peers still know the removed node's peer by its disk.
    node.peer_life = std::max(peer_life, removed->peer_life + 1);
  }
  image.nodes.put(std::make_shared<const NodeRecord>(std::move(node)));
  grow_default_topics(image);
  return {};
}

Outcome RemoveNodeCommand::apply(Image& image, TimeUs) const {
  if (auto status = check_change_of(image, node_id); !status) return {.status = status};
  if (image.nodes.size() == 1) {
    return refused(
        ErrorCode::kBadArgument,
        "node " + std::to_string(node_id) + " is the cluster's only node and cannot be removed",
        "Add another node first.");
  }
  if (const std::uint32_t copies = image.loads.of(node_id).copies; copies > 0) {
    return refused(ErrorCode::kNotEmpty,
                   "node " + std::to_string(node_id) + " still holds replicas of " +
                       count_text(copies, "partition"),
                   "Drain node " + std::to_string(node_id) +
                       " first, and remove it when the cluster status reports it as drained.");
  }
  remember_removed_node(image, *image.find_node(node_id));
  image.nodes.erase(node_id);
  forget_unused_distances(image);
  return {};
}

Outcome DrainNodeCommand::apply(Image& image, TimeUs) const {
  if (auto status = check_change_of(image, node_id); !status) return {.status = status};
  auto changed = std::make_shared<NodeRecord>(*image.find_node(node_id));
  changed->draining = on;
  image.nodes.put(std::move(changed));
  grow_default_topics(image);
  return {};
}

Outcome PauseBalancingCommand::apply(Image& image, TimeUs) const {
  image.balancing_paused = on;
  return {};
}

Outcome ReserveProducerIdsCommand::apply(Image& image, TimeUs time_us) const {
  if (count < 1 || count > limits::kMaxProducerIdsReserved) {
    return refused(ErrorCode::kBadArgument, "the number of producer ids to reserve must be 1 to " +
                                                std::to_string(limits::kMaxProducerIdsReserved) +
                                                ", but is " + std::to_string(count));
  }
  return {.status = {}, .result = allocate_producer_ids(image, count, time_us)};
}

}  // namespace andyx::server
