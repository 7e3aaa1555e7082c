// Tells a former main which of its batches were committed. Call it on the session's loop.
#pragma once

#include "server/api/cluster_requests.h"

namespace andyx::server {

// Calls `done` on the session's loop with the result of committed_end_of_epoch().
void find_epoch_end(FromNode admitted, PartitionId partition, MainEpoch epoch, Done<Offset> done);

}  // namespace andyx::server
