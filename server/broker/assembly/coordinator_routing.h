// From a request to the coordinator of Kafka groups and transactions on this node, and to the
// participants of a transaction.
//
// Thread: any core loop (`here`).
#pragma once

#include "server/broker/calls/broker_calls.h"
#include "server/broker/group/group_coordinators.h"

namespace andyx::server {

// Calls `ready` once: on the coordinator's loop when its table may be used (see
// GroupCoordinator::when_ready), or on any loop with an error. That is kNotMain if this node is not
// the main of that partition of the group topic.
void with_group_coordinator(CoreLoop& here, std::uint32_t partition, GroupUse use,
                            Done<GroupCoordinator*> ready);

// Returns the groups after `after` in one partition of the group topic whose main is this node.
// `done` may be called on any loop.
void read_group_page(CoreLoop& here, const GroupPageRequest& request, Done<GroupPage> done);

// These two use only a coordinator on this node, and call `done` on any loop. They can also return
// the errors of with_group_coordinator(), and kTimedOut if the request may have taken effect.
void call_local_coordinator(CoreLoop& here, const TransactionRequest& request,
                            Done<TransactionGrant> done);
void read_transaction_page(CoreLoop& here, const TransactionPageRequest& request,
                           Done<TransactionPage> done);

// Writes the marker once to participants whose main is this node. The result is never an error,
// and `done` is called on any loop.
void write_local_markers(CoreLoop& here, const MarkerRequest& request, Done<MarkerResult> done);

}  // namespace andyx::server
