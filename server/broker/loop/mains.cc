#include "server/broker/loop/mains.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "protocol/base/count_text.h"

namespace andyx::server {

std::vector<MainShare> shares_of_mains(const Topic& topic, std::uint32_t from, std::uint32_t to) {
  std::map<NodeId, MainShare> by_node;
  for (const PartitionRecord& record : topic.partitions()) {
    if (record.index < from || record.index >= to) continue;
    MainShare& share = by_node[record.main];
    share.node = record.main;
    share.partitions.push_back(record.index);
  }
  std::vector<MainShare> shares;
  for (auto& [node, share] : by_node) shares.push_back(std::move(share));
  return shares;
}

Status check_main(const PartitionRecord& partition, NodeId self, const std::string& what) {
  if (partition.main == self && self != 0) return {};
  const std::string needed =
      what + " runs on the main of partition " + std::to_string(partition.index);
  if (partition.main == 0)
    return std::unexpected(
        Error{ErrorCode::kNotMain, needed + ", but that partition currently has no main"});
  return std::unexpected(Error{ErrorCode::kNotMain,
                               needed + ", which is node " + std::to_string(partition.main),
                               partition.main});
}

std::unexpected<Error> too_few_in_sync(const std::string& partition, std::size_t in_sync,
                                       std::uint32_t min_in_sync) {
  return fail(
      ErrorCode::kNotInSync,
      fmt::format("{} cannot confirm changes: {} in sync, but min-in-sync is {}", partition,
                  count_text(in_sync, "replica is", "replicas are"), min_in_sync),
      "Start the nodes that hold the partition's other replicas, or wait until they have caught up.");
}

Status check_min_in_sync(const Topic& topic, std::uint32_t partition) {
  if (partition >= topic.partitions().size()) return {};
  const PartitionRecord& record = topic.partitions()[partition];
  if (record.main == 0 || record.in_sync.size() >= record.min_in_sync) return {};
  return too_few_in_sync(fmt::format("{} partition {}", topic.name.path(), partition),
                         record.in_sync.size(), record.min_in_sync);
}

bool ask_again(ErrorCode code) {
  switch (code) {
    case ErrorCode::kNotMain:
    case ErrorCode::kUnreachable:
    case ErrorCode::kConnectionLost:
    case ErrorCode::kTimedOut:
    case ErrorCode::kUnknownNode:
    case ErrorCode::kOverloaded:
    case ErrorCode::kShuttingDown:
      return true;
    default:
      return false;
  }
}

std::string main_is_silent(NodeId main, const Error& error) {
  if (main == 0) return "it has no main now";
  return "main node " + std::to_string(main) + " does not answer: " + error.message;
}

std::vector<NodeId> self_and_brokers(const Image& image, NodeId self) {
  std::vector<NodeId> nodes{self};
  for (const NodeRecord& node : image.nodes) {
    if (node.id != self && (node.roles & kBrokerRole) != 0) nodes.push_back(node.id);
  }
  return nodes;
}

}  // namespace andyx::server
