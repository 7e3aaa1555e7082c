// Keeps a data directory from joining again after its removal, or under another node id. Pure; any
// thread.
#pragma once

#include <cstddef>
#include <optional>

#include "protocol/base/error.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

inline constexpr std::size_t kMaxRemovedNodes = 10'000;

// Records the removal of a node.
void remember_removed_node(Image& image, const NodeRecord& node);

// Returns the last removed node with this id.
std::optional<RemovedNode> last_removed_node(const Image& image, NodeId node);

// Returns the node that has registered the data directory, unless `node` has registered it.
std::optional<NodeId> other_owner_of_disk(const Image& image, NodeId node, const Uuid& disk_id);

// Returns the error with which a removed node is rejected. It says how to reuse the machine.
Error removed_node_error(NodeId node);

}  // namespace andyx::server
