// JoinGroup, SyncGroup, Heartbeat and LeaveGroup.
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/core/metadata/uuid.h"
#include "server/kafka/groups/group_exchange.h"
#include "server/kafka/groups/handlers.h"

namespace andyx::server::kafka {
namespace {

constexpr std::int16_t kFirstJoinWithMemberIdRequired = 4;
constexpr std::int16_t kFirstJoinWithNullProtocol = 7;
constexpr std::int16_t kFirstJoinWithSkipAssignment = 9;
constexpr std::int16_t kFirstLeaveWithMembers = 3;

template <typename Request>
MemberIdentity identity_of(const Request& request) {
  return {std::string(request.member_id), std::string(request.group_instance_id.value_or(""))};
}

std::optional<std::string> null_if_empty(std::string text) {
  if (text.empty()) return std::nullopt;
  return text;
}

// Tools show member ids, and some assignors sort by them, so they begin with a stable name.
std::string new_member_id(std::string_view instance_id, std::string_view client_id) {
  constexpr std::size_t kMaxPrefixBytes = 255;
  const std::string_view prefix = instance_id.empty() ? client_id : instance_id;
  return std::string(prefix.size() <= kMaxPrefixBytes ? prefix : "member") + '-' +
         Uuid::random().text();
}

void respond_to_join(Exchange& exchange, std::string member_id, Result<GroupJoinResult> result) {
  wire::JoinGroupResponse response;
  response.error_code = result ? group_error_code(result->error) : group_error_code(result.error());
  response.member_id = result ? std::move(result->member_id) : std::move(member_id);
  if (response.error_code != wire::ErrorCode::kNone) {
    if (exchange.version() >= kFirstJoinWithNullProtocol) response.protocol_name.reset();
    return exchange.respond(response);
  }
  response.generation_id = result->generation;
  response.protocol_type = std::move(result->protocol_type);
  response.protocol_name = std::move(result->protocol);
  response.leader = std::move(result->leader);
  response.skip_assignment = result->skip_assignment;
  for (JoinedMember& joined : result->members) {
    auto& member = response.members.emplace_back();
    member.member_id = std::move(joined.identity.member_id);
    member.group_instance_id = null_if_empty(std::move(joined.identity.instance_id));
    member.metadata = std::move(joined.metadata);
  }
  exchange.respond(response);
}

void respond_to_sync(Exchange& exchange, Result<GroupSyncResult> result) {
  wire::SyncGroupResponse response;
  response.error_code = result ? group_error_code(result->error) : group_error_code(result.error());
  // Java consumers throw on this code here. They join again after the other one.
  if (response.error_code == wire::ErrorCode::kCoordinatorLoadInProgress)
    response.error_code = wire::ErrorCode::kRebalanceInProgress;
  if (response.error_code == wire::ErrorCode::kNone) {
    response.protocol_type = std::move(result->protocol_type);
    response.protocol_name = std::move(result->protocol);
    response.assignment = std::move(result->assignment);
  }
  exchange.respond(response);
}

void respond_to_leave(Exchange& exchange, const std::vector<MemberIdentity>& members,
                      const Result<GroupOutcome>& outcome) {
  wire::LeaveGroupResponse response;
  if (!outcome) {
    response.error_code = group_error_code(outcome.error());
  } else if (exchange.version() < kFirstLeaveWithMembers) {
    response.error_code = group_error_code(outcome->of(0));
  } else {
    for (std::size_t i = 0; i < members.size(); ++i) {
      auto& member = response.members.emplace_back();
      member.member_id = members[i].member_id;
      member.group_instance_id = null_if_empty(members[i].instance_id);
      member.error_code = group_error_code(outcome->of(i));
    }
  }
  exchange.respond(response);
}

}  // namespace

void join_group(ExchangePtr exchange, wire::JoinGroupRequest request) {
  GroupJoinRequest join{.member = identity_of(request),
                        .requires_member_id = exchange->version() >= kFirstJoinWithMemberIdRequired,
                        .can_skip_assignment = exchange->version() >= kFirstJoinWithSkipAssignment,
                        .client_id = std::string(exchange->client_id()),
                        .client_host = exchange->client_host(),
                        .session_timeout_ms = request.session_timeout_ms,
                        .rebalance_timeout_ms = request.rebalance_timeout_ms,
                        .protocol_type = std::string(request.protocol_type)};
  auto admitted = admit_group<Action::kGroupConsume>(*exchange, request.group_id);
  auto done = [exchange = std::move(exchange),
               member_id = join.member.member_id](Result<GroupJoinResult> result) mutable {
    respond_to_join(*exchange, std::move(member_id), std::move(result));
  };
  if (!admitted) return done(std::unexpected(admitted.error()));
  if (join.member.member_id.empty())
    join.new_member_id = new_member_id(join.member.instance_id, join.client_id);
  for (const auto& protocol : request.protocols) {
    // One more than the limit suffices to have the request rejected.
    if (join.protocols.size() > limits::kMaxGroupProtocols) break;
    join.protocols.push_back({std::string(protocol.name), std::string(protocol.metadata)});
  }
  server::join_group(std::move(*admitted), std::move(join), std::move(done));
}

void sync_group(ExchangePtr exchange, wire::SyncGroupRequest request) {
  auto admitted = admit_group<Action::kGroupConsume>(*exchange, request.group_id);
  if (!admitted) return respond_to_sync(*exchange, std::unexpected(admitted.error()));
  GroupSyncRequest sync{.member = identity_of(request),
                        .generation = request.generation_id,
                        .protocol_type = std::string(request.protocol_type.value_or("")),
                        .protocol = std::string(request.protocol_name.value_or(""))};
  for (const auto& each : request.assignments)
    sync.assignments.emplace_back(each.member_id, each.assignment);
  server::sync_group(std::move(*admitted), std::move(sync),
                     [exchange = std::move(exchange)](Result<GroupSyncResult> result) {
                       respond_to_sync(*exchange, std::move(result));
                     });
}

void heartbeat(ExchangePtr exchange, wire::HeartbeatRequest request) {
  auto admitted = admit_group<Action::kGroupConsume>(*exchange, request.group_id);
  auto done = [exchange = std::move(exchange)](const Result<GroupError>& result) {
    wire::HeartbeatResponse response;
    response.error_code = result ? group_error_code(*result) : group_error_code(result.error());
    exchange->respond(response);
  };
  if (!admitted) return done(std::unexpected(admitted.error()));
  send_group_heartbeat(std::move(*admitted), identity_of(request), request.generation_id,
                       std::move(done));
}

void leave_group(ExchangePtr exchange, wire::LeaveGroupRequest request) {
  auto admitted = admit_group<Action::kGroupConsume>(*exchange, request.group_id);
  if (!admitted) return respond_to_leave(*exchange, {}, std::unexpected(admitted.error()));
  std::vector<MemberIdentity> members;
  if (exchange->version() < kFirstLeaveWithMembers)
    members.push_back({.member_id = std::string(request.member_id)});
  for (const auto& member : request.members) members.push_back(identity_of(member));
  auto done = [exchange = std::move(exchange), members](const Result<GroupOutcome>& outcome) {
    respond_to_leave(*exchange, members, outcome);
  };
  server::leave_group(std::move(*admitted), std::move(members), std::move(done));
}

}  // namespace andyx::server::kafka
