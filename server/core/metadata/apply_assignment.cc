// The replicas that an administrator assigns to a partition.
#include <fmt/format.h>

#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "server/core/metadata/apply_partitions.h"
#include "server/core/metadata/unknown_node.h"
#include "server/core/replication/record_rules.h"

namespace andyx::server {
namespace {

bool can_hold_replica(const Image& image, const PartitionRecord& partition, NodeId id) {
  const auto node = image.find_node(id);
  return holds(partition.replicas, id) ||
         (node && !node->draining && (node->roles & kBrokerRole) != 0);
}

Status check_assignment(const Image& image, const FoundPartition& found,
                        const std::vector<NodeId>& replicas) {
  if (found.topic->internal() || found.topic->async || !found.record->observers.empty()) {
    return fail(ErrorCode::kBadArgument, "an internal or async topic cannot be reassigned",
                "Use andyx-cli cluster drain, or cluster move for an async topic.");
  }
  if (replicas.size() > limits::kMaxReplicationFactor)
    return fail(ErrorCode::kBadArgument, fmt::format("a partition can have at most {} replicas",
                                                     limits::kMaxReplicationFactor));
  for (const NodeId id : replicas) {
    if (!image.find_node(id)) return unknown_node(image, id);
    if (std::ranges::count(replicas, id) > 1)
      return fail(ErrorCode::kBadArgument, fmt::format("node {} is listed twice", id));
    if (!can_hold_replica(image, *found.record, id))
      return fail(ErrorCode::kBadArgument,
                  fmt::format("node {} is draining, or is not a broker", id));
  }
  return {};
}

// Returns the replicas from before the change that is in progress, if there is one.
std::vector<NodeId> settled_replicas(const Image& image, const PartitionRecord& partition) {
  std::vector<NodeId> before =
      partition.is_reassigning() ? partition.assigned_before : partition.assigned;
  if (!before.empty() && std::ranges::all_of(before, [&](NodeId id) {
        return can_hold_replica(image, partition, id);
      }))
    return before;
  before = partition.replicas;
  if (partition.joining != 0 || partition.moving_from != 0) before.pop_back();
  return before;
}

// Once all partitions agree, new ones get the same number of replicas. Tools assign partitions in
// ascending order, so the search usually ends at once.
void follow_assignments(Topic& topic, std::uint32_t factor) {
  if (factor == topic.replication_factor) return;
  for (std::size_t index = topic.partitions().size(); index > 0; --index) {
    if (topic.wanted_replicas(topic.partitions()[index - 1]) != factor) return;
  }
  topic.replication_factor = factor;
  topic.default_factor = false;
}

Status assign_replicas(Image& image, const AssignReplicasCommand& command) {
  const auto found = find_partition(image, command.topic_id, command.partition);
  ANDYX_TRY(found);
  ANDYX_TRY(check_assignment(image, *found, command.replicas));
  PartitionRecord changed = *found->record;
  if (command.replicas.empty() && !changed.is_reassigning()) {
    if (changed.joining == 0 && changed.moving_from == 0) return {};
    const ChangeReplicasCommand removal{.topic_id = command.topic_id,
                                        .partition = command.partition,
                                        .version = changed.version,
                                        .remove = changed.replicas.back()};
    return removal.apply(image, 0).status;
  }
  changed.assigned_before = settled_replicas(image, changed);
  changed.assigned =
      command.replicas.empty() ? changed.assigned_before : NodeList(command.replicas);
  changed.moving_from = 0;
  Topic topic = *found->topic;
  ReplicationRecord record = replication_record(image, changed);
  want_min_in_sync(record, min_in_sync_for(image, topic, changed));
  store_record(record, changed);
  ++changed.version;
  topic.put_partition(changed);
  follow_assignments(topic, topic.wanted_replicas(changed));
  put_topic(image, std::move(topic));
  return {};
}

}  // namespace

Outcome AssignReplicasCommand::apply(Image& image, TimeUs) const {
  return {.status = assign_replicas(image, *this)};
}

}  // namespace andyx::server
