// Keeps the data directories of removed nodes out of the cluster. Pure; any thread.
#pragma once

#include <cstddef>
#include <optional>

#include "protocol/base/error.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

inline constexpr std::size_t kMaxRemovedNodes = 10'000;

// Records the removal of a node. It has no effect below feature level 3.
void remember_removed_node(Image& image, const NodeRecord& node);

// Returns the last removed node with this id.
std::optional<RemovedNode> last_removed_node(const Image& image, NodeId node);

// Returns the error with which a removed node is rejected. It says how to reuse the machine.
Error removed_node_error(NodeId node);

}  // namespace andyx::server
