// The requests that a group's coordinator handles, and their results. Values; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "server/core/group/group_view.h"

namespace andyx::server {

// Why a group rejects a request. Each has an error code of its own in the Kafka protocol.
enum class GroupError : std::uint8_t {
  kNone,
  kInvalidGroupId,
  kUnknownGroup,
  kNotEmpty,
  kUnknownMember,
  kMemberIdRequired,
  kFencedInstance,
  kIllegalGeneration,
  kRebalanceInProgress,
  kInconsistentProtocol,
  kInvalidSessionTimeout,
  kGroupTooLarge,  // a limit on members, their metadata or their assignments
  kMetadataTooLarge,
  kTooManyOffsets,
  kSubscribedToTopic,
};

struct GroupTime {
  std::uint64_t steady_ms = 0;  // for timeouts
  TimeUs wall_us = 0;           // for expiry, which must survive a failover
};

struct GroupProtocol {
  std::string name;
  std::string metadata;

  bool operator==(const GroupProtocol&) const = default;
};

struct MemberIdentity {
  std::string member_id{};
  std::string instance_id{};  // empty unless the member is static
};

struct GroupJoinRequest {
  MemberIdentity member{};      // without a member id if the client is new
  std::string new_member_id{};  // a unique id, which a new client gets
  // The client accepts kMemberIdRequired, so that a repeated request does not add it twice.
  bool requires_member_id = true;
  bool can_skip_assignment = true;
  std::string client_id{};
  std::string client_host{};
  std::int32_t session_timeout_ms = 0;
  std::int32_t rebalance_timeout_ms = 0;
  std::string protocol_type{};
  std::vector<GroupProtocol> protocols{};  // the preferred one first
};

struct JoinedMember {
  MemberIdentity identity;
  std::string metadata;
};

struct GroupJoinResult {
  GroupError error = GroupError::kNone;
  std::string member_id{};
  std::int32_t generation = -1;
  std::string protocol_type{};
  std::string protocol{};
  std::string leader{};
  bool skip_assignment = false;
  std::vector<JoinedMember> members{};  // only for the leader
};

struct GroupSyncRequest {
  MemberIdentity member{};
  std::int32_t generation = -1;
  std::string protocol_type{};                                     // checked unless empty
  std::string protocol{};                                          // likewise
  std::vector<std::pair<std::string, std::string>> assignments{};  // by member id, from the leader
};

struct GroupSyncResult {
  GroupError error = GroupError::kNone;
  std::string protocol_type{};
  std::string protocol{};
  std::string assignment{};
};

struct GroupCommitRequest {
  MemberIdentity member{};
  std::int32_t generation = -1;  // negative if the client is not a member
  std::vector<CommittedOffset> offsets{};
};

// Identifies a join or sync request until it has its result.
enum class GroupTicket : std::uint64_t {};

// The results of join and sync requests. Each ticket appears exactly once.
struct GroupResults {
  std::vector<std::pair<GroupTicket, GroupJoinResult>> joins;
  std::vector<std::pair<GroupTicket, GroupSyncResult>> syncs;
};

}  // namespace andyx::server
