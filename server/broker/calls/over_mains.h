// Waits for metadata on this node and on the mains of a topic, and sends the untyped frames of
// replication. Other calls between nodes use calls/ask.h.
//
// Thread: a core loop's (`here`), which is also where every callback runs.
#pragma once

#include "server/broker/loop/core_loop.h"
#include "server/broker/loop/mains.h"
#include "server/cluster/node_links.h"

namespace andyx::server {

// A call to another node: as NodeLinks::call; kUnreachable on a node without links.
void call_node(CoreLoop& here, NodeId to, const NodeLinks::Fill& fill, std::uint32_t timeout_ms,
               NodeLinks::Done done);

// The frame of another node's answer, under the number that the asker has given its request.
frame::OutFrame renumbered(const NodeFrame& answer, std::uint64_t correlation_id);

// A table as the body of a frame.
template <typename Table>
frame::Body node_body(protocol::Body type, flatbuffers::Offset<Table> table) {
  return {static_cast<std::uint8_t>(type), table.Union()};
}

// `done` when every loop of this node has applied the metadata up to `version`; kTimedOut after
// limits::kNodeAwaitMs.
void after_image(CoreLoop& here, Position version, StatusDone done);

// Every main of the topic has applied what this loop's image holds: a partition that is written to
// from here on is written to under it, also by those who have its main wrong (see
// docs/internals/replication.md).
void await_mains(CoreLoop& here, TopicId topic, std::uint32_t within_ms, StatusDone done);

}  // namespace andyx::server
