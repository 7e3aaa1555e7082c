// Collects the Kafka groups of the whole cluster from their coordinators, without a session.
//
// Thread: any core loop (`here`), where `done` is called too, possibly before the call returns.
#pragma once

#include <vector>

#include "server/core/group/group_view.h"
#include "server/runtime/done.h"

namespace andyx::server {

class CoreLoop;

// Returns the committed state of the groups that match `query`, in the order of their keys.
//
// If no Kafka client has ever used a group, `done` is called immediately with an empty list.
// Otherwise, the call sends a request to the main of each of the 16 partitions of the group topic,
// and writes nothing. A caller that needs many topics should therefore query all of them once.
//
// The list is never partial. A coordinator that is loading or failing over is retried for about two
// seconds, and then the call fails with that coordinator's error.
void collect_groups(CoreLoop& here, GroupQuery query, Done<std::vector<GroupView>> done);

}  // namespace andyx::server
