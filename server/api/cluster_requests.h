// What the nodes of a cluster ask of each other, beside what clients ask of any.
//
// Called on the session's loop. `done` on any.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/base/shared_bytes.h"
#include "server/api/admission.h"
#include "server/broker/replica/healing.h"
#include "server/broker/replication/pull_sessions.h"
#include "server/core/cluster/node_sessions.h"
#include "server/core/metadata/proposal_answer.h"
#include "server/metadata/controller.h"
#include "server/runtime/done.h"

namespace andyx::server {

// A change that was proposed on a node which does not lead: as Controller::propose_for().
void propose_for_node(FromNode admitted, const Uuid& command_id, ByteSpan wish,
                      Done<ProposalAnswer> done);

// Takes a node into the cluster that says it is of `cluster_id` (empty: of any). The image has it.
void take_in(FromNode admitted, NodeSpec node, const std::string& cluster_id,
             Done<std::shared_ptr<const Image>> done);

// The node of this session lives, and says how it is.
void take_heartbeat(FromNode admitted, NodeReport report, Done<NodeSessions::Answer> done);

// A pull of another node's replica, which is answered over `link` when there is something to tell.
struct ReplicaPull {
  PartitionId partition = 0;
  bool internal = false;
  FetchEntry entry;
};
void pull_replicas(FromNode admitted, const std::vector<ReplicaPull>& pulls,
                   const std::shared_ptr<ReplicaLink>& link, std::size_t max_bytes,
                   std::uint32_t max_wait_ms);
// What follows here on the log of a copy that becomes main, which ends at `from` with a record of
// `last_epoch`. Nothing while this one is main itself: what it has is not final.
void read_tail(FromNode admitted, PartitionId partition, Offset from, MainEpoch last_epoch,
               Done<CopyRange> done);
// Reads [from, to) from this node's disk, whether or not the partition is open here. The caller
// also requests that this replica be compacted up to `compact_to`.
void read_copy(FromNode admitted, PartitionId partition, bool internal, Offset from, Offset to,
               Offset compact_to, Done<CopyRange> done);

}  // namespace andyx::server
