// Changes of partitions' records by the rules of replication. Pure. For this folder only.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>

#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/partition_replication.h"
#include "server/core/metadata/replay_rules.h"

namespace andyx::server {

// Calls `change(topic, replication record)` for each partition that has a replica on `node`, in the
// order of topic ids and indexes. A topic without changes remains the same object.
void change_partitions(Image& image, NodeId node,
                       const std::function<void(const Topic&, ReplicationRecord&)>& change);

struct FoundPartition {
  std::shared_ptr<const Topic> topic;
  const PartitionRecord* record = nullptr;  // lives as long as `topic`
};
// kUnknownTopic, kBadArgument (it has no such partition).
Result<FoundPartition> find_partition(const Image& image, TopicId topic, std::uint32_t index);

// Returns the min-in-sync that the partition should have now. A reassignment to fewer replicas
// lowers an explicit one only when those replicas are in sync, and the others are about to go.
inline std::uint32_t min_in_sync_for(const Image& image, const Topic& topic,
                                     const PartitionRecord& partition) {
  const std::uint32_t wanted = topic.wanted_min_in_sync(partition);
  if (!follows_rule(image, ReplayRule::kReassignmentKeepsMinInSync) || !partition.is_reassigning())
    return wanted;
  const bool is_awaited = std::ranges::any_of(partition.assigned, [&](NodeId id) {
    const auto node = image.find_node(id);
    return !holds(partition.in_sync, id) && node && !node->draining;
  });
  const auto before = static_cast<std::uint32_t>(partition.assigned_before.size());
  return is_awaited ? std::max(wanted, std::min(topic.effective.min_in_sync, before)) : wanted;
}

// Replaces the record with the same index. Whatever `image` shares with others is copied first, and
// the rest is changed in place, so references into the topic become invalid.
void put_partition(Image& image, TopicId topic, PartitionRecord partition);

// Returns the record that a command would store, or the reason for rejecting the command.
Result<PartitionRecord> record_after(const Image& image, const ChangeInSyncCommand& command);
Result<PartitionRecord> record_after(const Image& image, const ElectMainCommand& command);
Result<PartitionRecord> record_after(const Image& image, const ChangeReplicasCommand& command);
Result<PartitionRecord> record_after(const Image& image, const LoseReplicaCommand& command);

}  // namespace andyx::server
