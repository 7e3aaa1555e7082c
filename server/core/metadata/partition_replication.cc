#include "server/core/metadata/partition_replication.h"

#include "server/core/metadata/replay_rules.h"

namespace andyx::server {
namespace {

ReplicaMember member_for(const NodeRecord& node) {
  return {.node = node.id,
          .incarnation = node.incarnation,
          .alive = node.alive,
          .delays_commits = delays_commits(node.verdict),
          .is_unreachable = node.verdict == NodeVerdict::kUnreachable,
          .zone = node.zone.empty()
                      ? 0
                      : static_cast<std::uint32_t>(std::hash<std::string>{}(node.zone))};
}

void load_record(const PartitionRecord& partition, ReplicationRecord& record, auto find_member) {
  record.main_epoch = partition.main_epoch;
  record.version = partition.version;
  record.main = partition.main;
  record.min_in_sync = partition.min_in_sync;
  record.in_sync.assign(partition.in_sync.begin(), partition.in_sync.end());
  record.eligible.assign(partition.eligible.begin(), partition.eligible.end());
  record.replicas.resize(partition.replicas.size());
  for (std::size_t i = 0; i < record.replicas.size(); ++i) {
    const NodeId node = partition.replicas[i];
    record.replicas[i] = find_member(node);
    record.replicas[i].observer = holds(partition.observers, node);
  }
}

}  // namespace

ReplicationRecord replication_record(const Image& image, const PartitionRecord& partition) {
  ReplicationRecord record;
  record.main_releases_eligible = follows_rule(image, ReplayRule::kMainReleasesEligible);
  load_record(partition, record, [&image](NodeId node) {
    const auto known = image.nodes.lower_bound(node);
    return known != image.nodes.end() && known->id == node ? member_for(*known)
                                                           : ReplicaMember{.node = node};
  });
  return record;
}

ReplicationRecords::ReplicationRecords(const Image& image) {
  record_.main_releases_eligible = follows_rule(image, ReplayRule::kMainReleasesEligible);
  members_.reserve(image.nodes.size());
  for (const NodeRecord& node : image.nodes) members_.push_back(member_for(node));
}

ReplicationRecord& ReplicationRecords::of(const PartitionRecord& partition) {
  load_record(partition, record_, [this](NodeId node) {
    const auto known = lower_bound_of_node(members_, node, &ReplicaMember::node);
    return known != members_.end() && known->node == node ? *known : ReplicaMember{.node = node};
  });
  return record_;
}

void store_record(const ReplicationRecord& record, PartitionRecord& partition) {
  partition.main_epoch = record.main_epoch;
  partition.version = record.version;
  partition.main = record.main;
  partition.min_in_sync = record.min_in_sync;
  partition.in_sync.assign(record.in_sync);
  partition.eligible.assign(record.eligible);
  partition.replicas = {};
  partition.observers = {};
  for (const ReplicaMember& member : record.replicas) {
    partition.replicas.push_back(member.node);
    if (member.observer) partition.observers.push_back(member.node);
  }
  if (partition.joining != 0 && record.is_in_sync(partition.joining)) partition.joining = 0;
}

}  // namespace andyx::server
