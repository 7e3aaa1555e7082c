// Requests about one Kafka group. The token's resource names it: `path` is its namespace, and
// `name` its id. The caller authorizes topics with check_group_topic().
//
// Called on the session's loop. Unless a comment says otherwise, this node must be the group's
// coordinator, and `done` is called on any loop. Its error is kNotMain if another node is the
// coordinator, kOverloaded while the groups are being loaded, kTimedOut if the request may or may
// not have taken effect, or the reason why the coordinator cannot write.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/api/admission.h"
#include "server/core/group/group_table.h"
#include "server/runtime/done.h"

namespace andyx::server {

// Returns the coordinator of the group, on any node, and creates the group topic on first use.
// `done` is called on the session's loop.
void find_group_coordinator(Admitted<Action::kGroupDescribe> admitted, Done<NodeId> done);

// These two can wait for the other members, at most for the group's rebalance timeout.
void join_group(Admitted<Action::kGroupConsume> admitted, GroupJoinRequest request,
                Done<GroupJoinResult> done);
void sync_group(Admitted<Action::kGroupConsume> admitted, GroupSyncRequest request,
                Done<GroupSyncResult> done);

void send_group_heartbeat(Admitted<Action::kGroupConsume> admitted, MemberIdentity member,
                          std::int32_t generation, Done<GroupError> done);
void leave_group(Admitted<Action::kGroupConsume> admitted, std::vector<MemberIdentity> members,
                 Done<GroupOutcome> done);

// Handles the heartbeat of a member of a modern group.
void send_member_heartbeat(Admitted<Action::kGroupConsume> admitted, MemberHeartbeat request,
                           Done<HeartbeatResult> done);

void commit_group_offsets(Admitted<Action::kGroupConsume> admitted, GroupCommitRequest request,
                          Done<GroupOutcome> done);
// Returns those of the wanted offsets that exist, or all, in ascending order. The result includes
// every commit that any node has confirmed before the call.
void fetch_group_offsets(Admitted<Action::kGroupDescribe> admitted,
                         std::optional<std::vector<TopicPartition>> wanted, bool require_stable,
                         Done<std::vector<CommittedOffset>> done);
void delete_group_offsets(Admitted<Action::kGroupDelete> admitted,
                          std::vector<TopicPartition> partitions, Done<GroupOutcome> done);

// These return nothing if there is no such group of that type.
void describe_group(Admitted<Action::kGroupDescribe> admitted,
                    Done<std::optional<StoredGroup>> done);
void describe_modern_group(Admitted<Action::kGroupDescribe> admitted, GroupType type,
                           Done<std::optional<DescribedModernGroup>> done);
// Also deletes the subscriptions of a share group.
void delete_group(Admitted<Action::kGroupDelete> admitted, Done<GroupError> done);

// Returns kNone for a share group without members, kNotEmpty, or kUnknownGroup if it is missing or
// has another type. With `create`, a missing group is created.
void check_share_group_empty(const Admission& admitted, bool create, Done<GroupError> done);

// Sets configurations of the group, on any node. An empty value removes its key.
void configure_group(Admitted<Action::kGroupConfigSet> admitted,
                     std::vector<std::pair<std::string, std::string>> values, StatusDone done);

}  // namespace andyx::server
