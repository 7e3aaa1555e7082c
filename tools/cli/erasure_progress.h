// Follows the passes that `cluster erase` has requested. Pure.
#pragma once

#include <algorithm>
#include <utility>

#include "andyx/cluster.h"

namespace andyx::cli {

// Returns true if the node is still expected to finish the requested pass.
inline bool is_erasing(const client::NodeErasure& node) {
  return node.incarnation != 0 && node.pending();
}

// Updates a node for which is_erasing() from a later status. If the node is unavailable or has
// restarted, the outcome of its pass is unknown, and only a note remains.
inline void update_erasure(client::NodeErasure& node, const client::ErasureStatus& later) {
  const auto now = std::ranges::find(later.nodes, node.node_id, &client::NodeErasure::node_id);
  client::NodeErasure next{.node_id = node.node_id};
  if (now == later.nodes.end()) {
    next.note = "the node was removed during the pass";
  } else if (!now->note.empty()) {
    next.note = now->note;
  } else if (now->incarnation != node.incarnation) {
    next.note = "the node restarted during the pass";
  } else {
    next = *now;
    next.note = node.note;
    next.requested_pass = node.requested_pass;
  }
  node = std::move(next);
}

// Reduces the node's byte counts to what was added after `earlier`.
inline void count_erasure_since(client::NodeErasure& node, const client::ErasureStatus& earlier) {
  const auto was = std::ranges::find(earlier.nodes, node.node_id, &client::NodeErasure::node_id);
  if (was == earlier.nodes.end() || was->incarnation != node.incarnation) return;
  node.freed_bytes -= was->freed_bytes;
  node.written_bytes -= was->written_bytes;
}

}  // namespace andyx::cli
