// Starts and watches the passes that erase deleted messages from the files of each node.
//
// The operations are called on the session's loop, where `done` is called too.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "server/api/admission.h"
#include "server/runtime/done.h"
#include "storage/storage_shard.h"

namespace andyx::server {

// The fields are those of ErasureInfo in protocol/schema/cluster.fbs.
struct NodeErasureState {
  std::string note{};
  std::uint64_t incarnation = 0;
  std::uint64_t requested_pass = 0;
  storage::ErasureStatus status{};
};

struct ClusterErasureState {
  std::map<NodeId, NodeErasureState> nodes;
};

// Returns the state of one node, or of all nodes (0). A node that is unavailable has a note.
void describe_erasure(Admitted<Action::kErasureStatus> admitted, NodeId node,
                      Done<ClusterErasureState> done);
// Starts a pass on each of these nodes first, once they have applied all earlier deletions. A node
// that has not done so after a few seconds starts anyway, and has a note.
void erase_deleted(Admitted<Action::kClusterErase> admitted, NodeId node,
                   Done<ClusterErasureState> done);

}  // namespace andyx::server
