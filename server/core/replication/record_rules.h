// What the controller may do to a partition's record: who is in the in-sync set, who is main. Pure
// functions of the record; each leaves it whole, and raises version and epoch as it has to. Called
// where commands are applied to the image, so they are deterministic.
#pragma once

#include <span>

#include "protocol/base/error.h"
#include "server/core/replication/replication_record.h"

namespace andyx::server {

// If a proposal removes several replicas and too few remain, all of them are eligible. Below
// feature level 5, they leave in turn, and those that left a set of sufficient size are not.
enum class Leavers : std::uint8_t { kTogether, kInTurn };

// A main's proposal. kNotMain: of another epoch, version or node. kNotInSync: a member is dead, of
// another incarnation, an observer, not a replica, named twice, or the main itself is missing. The
// record is unchanged then. A set of min-in-sync replicas ends all eligibility.
Status change_in_sync(ReplicationRecord& record, const SetProposal& proposal,
                      Leavers leavers = Leavers::kTogether);

// The controller has given up the session of `node`: it leaves the set at once. Where it was main,
// another one is elected, or there is none for now. It stays eligible unless min-in-sync replicas,
// and at least two, remain in the set. Those on `failing` nodes do not count.
void session_lost(ReplicationRecord& record, NodeId node, std::span<const NodeId> failing = {});

// `node` has registered with a new incarnation. `intact`: it is the disk that it had, and what was
// durable there still is; otherwise it leaves the set and is not eligible any more. A main goes on
// under a new epoch only. Elects a main where there was none.
void node_registered(ReplicationRecord& record, NodeId node, Incarnation incarnation, bool intact);

// The session of a node's present incarnation stands again (or still).
void session_found(ReplicationRecord& record, NodeId node);

// Makes `node` main under the next epoch (a planned move, or away from a main whose replicas cannot
// reach it). kNotInSync: it is not alive, or neither in the in-sync set nor eligible.
Status elect_main(ReplicationRecord& record, NodeId node);

// The same, wanted or not: any copy that is alive, with whatever its log holds. Loses data.
// An observer is one no longer.
// kBadArgument: not a copy, or dead.
Status force_main(ReplicationRecord& record, NodeId node);

// `wanted` becomes the record's min-in-sync; a higher one not before the set has so many members,
// so that raising the replication factor never stops the writes. The version is the caller's.
void want_min_in_sync(ReplicationRecord& record, std::uint32_t wanted);

// The replica on `node` has lost its data: it leaves the in-sync set and is no longer eligible. The
// epoch rises, so that the main forgets what that replica had fetched. Returns false, and changes
// nothing, if no other replica can be the main. With `accepts_loss`, the partition instead waits
// for an eligible replica, or continues from any other if there is none.
bool lose_replica(ReplicationRecord& record, NodeId node, bool accepts_loss);

}  // namespace andyx::server
