#include "server/core/metadata/removed_nodes.h"

#include <fmt/format.h>

#include <memory>

#include "server/core/metadata/replay_rules.h"

namespace andyx::server {

void remember_removed_node(Image& image, const NodeRecord& node) {
  if (!follows_rule(image, ReplayRule::kRemovedNodesAreRemembered)) return;
  // Earlier versions let a directory register under a second id, and the first one must keep it.
  for (const NodeRecord& other : image.nodes) {
    if (other.id != node.id && other.disk_id == node.disk_id) return;
  }
  if (image.removed_nodes.size() >= kMaxRemovedNodes) {
    RemovedNode oldest = *image.removed_nodes.begin();
    for (const RemovedNode& removed : image.removed_nodes) {
      if (removed.position < oldest.position) oldest = removed;
    }
    image.removed_nodes.erase(oldest.disk_id);
  }
  image.removed_nodes.put(
      std::make_shared<const RemovedNode>(RemovedNode{.disk_id = node.disk_id,
                                                      .id = node.id,
                                                      .position = image.position,
                                                      .peer_life = node.peer_life}));
}

std::optional<RemovedNode> last_removed_node(const Image& image, NodeId node) {
  std::optional<RemovedNode> last;
  for (const RemovedNode& removed : image.removed_nodes) {
    if (removed.id == node && (!last || removed.position > last->position)) last = removed;
  }
  return last;
}

std::optional<NodeId> other_owner_of_disk(const Image& image, NodeId node, const Uuid& disk_id) {
  std::optional<NodeId> owner;
  for (const NodeRecord& record : image.nodes) {
    if (record.disk_id != disk_id) continue;
    if (record.id == node) return std::nullopt;
    owner = record.id;
  }
  return owner;
}

Error removed_node_error(NodeId node) {
  return {.code = ErrorCode::kNodeConflict,
          .message = fmt::format("node {} was removed from the cluster", node),
          .specific_remedy =
              "Stop this node and disable its service. To use the machine as a new node, empty "
              "its --data-dir and --disks, and start it with --join. On Kubernetes, lower "
              "replicas, or run kubectl delete pvc for its volume and then delete its pod.",
          .cause = ErrorCause::kNodeRemoved};
}

}  // namespace andyx::server
