// Finds the outputs that deleting a topic would drop: those that its partitions still have to write
// to other topics, and those that other topics still have to write to it.
//
// Thread: any event loop, on which `done` is called too.
#pragma once

#include "protocol/base/ids.h"
#include "server/broker/calls/call_type.h"

namespace andyx::server {

struct PendingOutputsQuery {
  TopicId topic = 0;
};
// One example from a node. Both ids are 0 if it has none.
struct PendingOutputsFound {
  TopicId source = 0, target = 0;
  std::uint32_t examined = 0;  // the topic's partitions that the node serves as their main
};
extern const CallType<PendingOutputsQuery, PendingOutputsFound> kPendingOutputsCall;

// Fails with kNotEmpty if such outputs are still pending after a second, or if the topic has had
// outputs and has an unavailable partition, which may hold some. Unavailable partitions of other
// topics count as having none, because an outage must not prevent the deletion of every topic.
void await_written_outputs(CoreLoop& here, TopicId topic, StatusDone done);

}  // namespace andyx::server
