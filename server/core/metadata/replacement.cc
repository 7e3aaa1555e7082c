#include "server/core/metadata/replacement.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "protocol/base/count_text.h"
#include "server/core/metadata/apply_partitions.h"
#include "server/core/metadata/given_up.h"
#include "server/core/metadata/key_versions.h"
#include "server/core/metadata/replay_rules.h"
#include "server/core/metadata/unknown_node.h"
#include "server/core/replication/record_rules.h"

namespace andyx::server {
namespace {

constexpr std::size_t kMaxListed = 500;  // so that the message fits a frame

bool is_safe_without(const Image& image, const PartitionRecord& partition, NodeId node) {
  return std::ranges::any_of(partition.in_sync, [&](NodeId other) {
    const auto record = image.find_node(other);
    return other != node && record && record->alive;
  });
}

// A main that has waited for this node continues unverified, and can move before it has skipped.
void skip_unproved_versions(Image& image, NodeId node, TimeUs time_us) {
  if (!follows_rule(image, ReplayRule::kUnprovedKeyVersionsAreSkipped)) return;
  const auto refs = image.loads.replicas_of(node).list();
  for (const PartitionRef& ref : refs) {
    if (holds(image.partition(ref).eligible, node)) note_older_state(image, ref.topic, time_us);
  }
}

// Only a main can compare logs, so an operator must choose if several replicas remain.
void elect_last_replicas(Image& image, NodeId node, TimeUs time_us) {
  if (!follows_rule(image, ReplayRule::kMainReleasesEligible)) return;
  const auto remains = [&image](const ReplicaMember& member) {
    const auto known = image.find_node(member.node);
    return known && !known->replaceable;
  };
  std::set<TopicId> outdated;
  change_partitions(image, node, [&](const Topic& topic, ReplicationRecord& record) {
    if (record.main != 0 || std::ranges::count_if(record.replicas, remains) != 1) return;
    if (force_main(record, std::ranges::find_if(record.replicas, remains)->node))
      outdated.insert(topic.id);
  });
  for (const TopicId topic : outdated) {
    note_older_state(image, topic, time_us);
    note_given_up(image, topic, time_us);
  }
}

}  // namespace

std::unexpected<Error> would_lose_data(NodeId node, std::string message, std::string remedy) {
  auto rejection = fail(ErrorCode::kDataLoss, std::move(message), std::move(remedy));
  rejection.error().node = node;
  return rejection;
}

Status check_replaceable(const Image& image, NodeId node) {
  std::size_t count = 0;
  std::string list;
  for (const Topic& topic : image.topics) {
    for (const PartitionRecord& partition : topic.partitions()) {
      if (!holds(partition.replicas, node) || is_safe_without(image, partition, node)) continue;
      if (++count > kMaxListed) continue;
      list += (list.empty() ? "" : ", ") + topic.name.path() + " partition " +
              std::to_string(partition.index) +
              (partition.replicas.size() == 1 ? " (all messages)" : " (the newest messages)");
    }
  }
  if (count == 0) return {};
  if (count > kMaxListed) list += ", and " + std::to_string(count - kMaxListed) + " more";
  const std::string id = std::to_string(node);
  return would_lose_data(
      node,
      "replacing the data directory of node " + id + " can lose messages of " +
          count_text(count, "partition") +
          " without another in-sync replica that is online: " + list,
      "Start the node with its original data directory, or start the nodes that hold the "
      "other replicas. To accept the loss, run: andyx-cli cluster replace " +
          id + " --accept-data-loss");
}

Outcome AllowReplacementCommand::apply(Image& image, TimeUs time_us) const {
  const auto known = image.find_node(node_id);
  if (!known) return {.status = unknown_node(image, node_id)};
  if (known->alive) {
    return refused(ErrorCode::kBadArgument,
                   "node " + std::to_string(node_id) + " is online, so its disk cannot be replaced",
                   "Stop the node first.");
  }
  if (!accept_data_loss) return {.status = check_replaceable(image, node_id)};
  skip_unproved_versions(image, node_id, time_us);
  auto changed = std::make_shared<NodeRecord>(*known);
  changed->replaceable = true;
  image.nodes.put(std::move(changed));
  elect_last_replicas(image, node_id, time_us);
  return {};
}

}  // namespace andyx::server
