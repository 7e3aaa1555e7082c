#include "server/core/cluster/safe_to_stop.h"

#include <algorithm>

#include "protocol/base/count_text.h"
#include "server/core/cluster/cluster_status.h"

namespace andyx::server {
namespace {

// Tells the operator whether waiting for replicas can make the partitions of `topic` safe.
std::string advice_for(const Topic& topic) {
  const std::string name = topic.name.path();
  if (topic.async)
    return ". Topic " + name + " is asynchronous: move its mains to other nodes first";
  if (topic.replication_factor > topic.wanted_min_in_sync())
    return ". Wait until the other replicas of topic " + name + " are in sync";
  return ". Waiting will not help: topic " + name +
         " has no replica to spare. Raise its replication factor" +
         (topic.wanted_min_in_sync() > 1 ? " or lower its min-in-sync" : "");
}

}  // namespace

SafeToStop safe_to_stop(const Image& image, NodeId node, const std::vector<NodeId>& voters) {
  const std::string which = "node " + std::to_string(node);
  if (!image.find_node(node)) return {false, "the cluster has no " + which};
  std::uint32_t last = 0, below = 0;
  const Topic* first_last = nullptr;
  const Topic* first_below = nullptr;
  for (const Topic& topic : image.topics_by_id) {
    for (const PartitionRecord& p : topic.partitions()) {
      if (std::ranges::find(p.in_sync, node) == p.in_sync.end()) continue;
      const std::size_t left = p.in_sync.size() - 1;
      if (left == 0) {
        if (last++ == 0) first_last = &topic;
      } else if (left < p.min_in_sync) {
        if (below++ == 0) first_below = &topic;
      }
    }
  }
  if (last > 0) {
    return {false, which + " holds the last in-sync replica of " + count_text(last, "partition") +
                       ", which would go offline" + advice_for(*first_last)};
  }
  if (below > 0) {
    return {false, count_text(below, "partition") +
                       " would have fewer in-sync replicas than min-in-sync and would reject "
                       "writes with acks quorum" +
                       advice_for(*first_below)};
  }
  if (voters.empty() && metadata_in_database(image)) {
    const auto decides = [node](const NodeRecord& other) {
      return other.id != node && other.alive && (other.roles & kMetadataRole) != 0;
    };
    for (const NodeRecord& other : image.nodes) {
      if (decides(other)) return {};
    }
    return {false,
            "no other metadata node is online, so the cluster would have no "
            "controller"};
  }
  if (std::ranges::find(voters, node) == voters.end()) return {};
  const auto stays = std::ranges::count_if(voters, [&](NodeId voter) {
    const auto record = image.find_node(voter);
    return voter != node && record && record->alive;
  });
  if (static_cast<std::size_t>(stays) > voters.size() / 2) return {};
  return {false, "only " + std::to_string(stays) + " of " + std::to_string(voters.size()) +
                     " metadata voters would remain online, which is not a majority"};
}

}  // namespace andyx::server
