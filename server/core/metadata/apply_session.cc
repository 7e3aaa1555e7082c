// What the sessions of the nodes come to.
#include "protocol/base/injected_fault.h"
#include "server/core/metadata/apply_partitions.h"
#include "server/core/metadata/successors.h"
#include "server/core/replication/record_rules.h"

namespace andyx::server {
namespace {

void put_alive(Image& image, const NodeRecord& node, bool alive) {
  auto changed = std::make_shared<NodeRecord>(node);
  changed->alive = alive;
  if (alive) changed->left_behind = changed->replaceable = false;
  image.nodes.put(std::move(changed));
}

}  // namespace

Result<std::shared_ptr<const NodeRecord>> find_incarnation(const Image& image, NodeId id,
                                                           std::uint64_t incarnation) {
  auto node = image.find_node(id);
  const std::string which = "node " + std::to_string(id);
  if (!node) return fail(ErrorCode::kUnknownNode, "the cluster has no " + which);
  if (node->incarnation == incarnation) return node;
  return fail(ErrorCode::kBadArgument,
              which + " now has incarnation " + std::to_string(node->incarnation) + ", not " +
                  std::to_string(incarnation),
              "The node was restarted, so this request is outdated. No action is "
              "needed.");
}

Outcome NodeLostCommand::apply(Image& image, TimeUs) const {
  const auto node = find_incarnation(image, node_id, incarnation);
  if (!node) return {.status = std::unexpected(node.error())};
  Successors successors(image, node_id, {});
  change_partitions(image, node_id, [&](const Topic&, ReplicationRecord& record) {
    if (injected(InjectedFault::kForgetsReplicaRole) && record.main != node_id) return;
    if (spreads_mains && record.main == node_id) successors.elect(record);
    session_lost(record, node_id, failing);
  });
  put_alive(image, **node, false);
  return {};
}

Outcome NodeFoundCommand::apply(Image& image, TimeUs) const {
  const auto node = find_incarnation(image, node_id, incarnation);
  if (!node) return {.status = std::unexpected(node.error())};
  change_partitions(image, node_id, [&](const Topic&, ReplicationRecord& record) {
    session_found(record, node_id);
  });
  put_alive(image, **node, true);
  return {};
}

}  // namespace andyx::server
