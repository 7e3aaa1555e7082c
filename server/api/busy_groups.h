// Tells the nodes of a topic that a share group is receiving records from another node. A client
// that fetches from one node at a time would otherwise wait at each node that has nothing for it.
//
// Thread: the loop that is passed.
#pragma once

#include "server/broker/calls/call_type.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

// The members are fields of a call between nodes, so add new ones at the end.
struct BusyGroup {
  std::uint64_t group = 0;  // see busy_group()
};

extern const CallType<BusyGroup, BusyGroup> kBusyGroupCall;

// Identifies a group by a hash, because a collision only shortens some waits.
BusyGroup busy_group(std::string_view name_space, std::string_view id);
// Notifies the other mains of the topic, at most once per second.
void report_busy(CoreLoop& here, BusyGroup group, const Topic& topic);
// Returns true if another node has reported the group in the last five seconds.
bool is_busy_elsewhere(CoreLoop& here, BusyGroup group);

}  // namespace andyx::server
