// Collects the Kafka groups of the whole cluster from their coordinators, without a session.
//
// Thread: any core loop (`here`), where `done` is called too, possibly before the call returns.
#pragma once

#include <cstdint>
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

// Returns the groups after `after` in one partition of the group topic whose main is this node.
// Unlike above, `done` may be called on any loop.
void read_group_page(CoreLoop& here, std::uint32_t partition, GroupQuery query, GroupKey after,
                     Done<GroupPage> done);

// As collect_groups(), but only from the coordinators on this node.
void collect_local_groups(CoreLoop& here, GroupQuery query, Done<std::vector<GroupView>> done);

}  // namespace andyx::server
