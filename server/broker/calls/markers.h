// Carries the marker of a decided transaction to its participants.
//
// Thread: any core loop (`here`), where `done` is called too, possibly before the call returns.
#pragma once

#include "server/broker/loop/core_loop.h"
#include "server/core/transaction/transaction_frames.h"

namespace andyx::server {

// Calls `done` when every participant has committed the marker or has been deleted. It sends one
// frame to each other node, and retries for as long as `alive` has not expired.
void deliver_markers(CoreLoop& here, const MarkerRequest& request, Deadlines::Alive alive,
                     net::Task done);

}  // namespace andyx::server
