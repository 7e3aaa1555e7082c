// DescribeGroups, ListGroups and DeleteGroups.
#include <algorithm>
#include <cctype>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/api/groups.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/core/group/consumer_protocol.h"
#include "server/kafka/errors.h"
#include "server/kafka/groups/group_exchange.h"
#include "server/kafka/groups/handlers.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {
namespace {

constexpr std::int16_t kFirstDescribeWithNotFound = 6;

using DescribedGroup = wire::DescribeGroupsResponse::DescribedGroup;
using DescriptionParts = PartedResponse<wire::DescribeGroupsResponse>;

// Like Kafka, this shows the protocol, metadata and assignments only of a stable group.
void show_group(DescribedGroup& result, StoredGroup group) {
  const bool is_stable = group.state == GroupState::kStable;
  result.group_state = group_state_name(group.state);
  result.protocol_type = group.protocol_type;
  if (is_stable) result.protocol_data = group.protocol;
  for (StoredMember& stored : group.members) {
    auto& member = result.members.emplace_back();
    member.member_id = std::move(stored.member_id);
    if (!stored.instance_id.empty()) member.group_instance_id = std::move(stored.instance_id);
    member.client_id = std::move(stored.client_id);
    member.client_host = '/' + stored.client_host;
    if (!is_stable) continue;
    member.member_metadata = protocol_metadata(stored, group.protocol);
    member.member_assignment = std::move(stored.assignment);
  }
}

void show_description(DescribedGroup& result, std::int16_t version,
                      Result<std::optional<StoredGroup>> group) {
  if (!group) {
    result.error_code = group_error_code(group.error());
    result.error_message = error_message_of(group.error());
    return;
  }
  if (*group) return show_group(result, std::move(**group));
  result.group_state = group_state_name(GroupState::kDead);
  if (version < kFirstDescribeWithNotFound) return;
  result.error_code = wire::ErrorCode::kGroupIdNotFound;
  result.error_message = "There is no such classic group.";
}

// Returns the members in the form of a classic group. It has no subscriptions, which every member
// would repeat, and no partitions of topics that the client may not describe.
StoredGroup as_classic_group(DescribedModernGroup described, const Session& session,
                             std::string_view name_space) {
  const bool is_changing =
      described.state == GroupState::kAssigning || described.state == GroupState::kReconciling;
  StoredGroup classic{.state = is_changing ? GroupState::kPreparingRebalance : described.state,
                      .protocol_type = std::string(kConsumerProtocolType),
                      .protocol = described.group.assignor};
  for (StoredConsumer& consumer : described.group.members) {
    std::vector<AssignedTopic> topics;
    for_each_topic(assigned_to(consumer), [&](TopicId id, std::vector<std::int32_t> indexes) {
      const auto topic = session.image().find_topic(id);
      if (topic && session.access().shows(session, *topic))
        topics.push_back({kafka_name(topic->name, name_space), std::move(indexes)});
    });
    StoredMember& member = classic.members.emplace_back(std::move(consumer.member));
    member.protocols.clear();
    member.assignment = encode_assignment(topics);
  }
  return classic;
}

// The early versions cannot report that a group has another protocol. Kafka calls such a group
// dead, so monitoring tools that lack ConsumerGroupDescribe show a running group without members.
// This describes it instead. On the connection's loop.
void describe_as_classic_group(const std::shared_ptr<DescriptionParts>& parts, std::string_view id,
                               DescribedGroup& result) {
  auto show = [parts, &result](Result<std::optional<DescribedModernGroup>> found) {
    Exchange& exchange = *parts->exchange;
    const Session* const session = exchange.session();
    if (session == nullptr) return;
    Result<std::optional<StoredGroup>> group;
    if (!found)
      group = std::unexpected(std::move(found.error()));
    else if (*found)
      *group = as_classic_group(std::move(**found), *session, exchange.name_space());
    show_description(result, exchange.version(), std::move(group));
    parts->finish();
  };
  auto admitted = admit_group<Action::kGroupDescribe>(*parts->exchange, id, false);
  if (!admitted) return show(std::unexpected(admitted.error()));
  CoreLoop& here = parts->exchange->loop();
  describe_modern_group(
      std::move(*admitted), GroupType::kConsumer,
      [&here, show = std::move(show)](Result<std::optional<DescribedModernGroup>> found) {
        here.run_or_post([show, found = std::move(found)]() mutable { show(std::move(found)); });
      });
}

// An empty filter lets everything pass, and case does not matter.
bool passes_filter(const std::vector<std::string_view>& filter, std::string_view value) {
  const auto lower = [](char c) { return std::tolower(static_cast<unsigned char>(c)); };
  return filter.empty() || std::ranges::any_of(filter, [&](std::string_view wanted) {
           return std::ranges::equal(wanted, value, {}, lower, lower);
         });
}

}  // namespace

void describe_groups(ExchangePtr exchange, wire::DescribeGroupsRequest request) {
  CoreLoop& here = exchange->loop();
  const auto parts = std::make_shared<DescriptionParts>(std::move(exchange));
  parts->response.groups.reserve(request.groups.size());  // the callbacks refer to its items
  std::set<std::string_view> seen;
  for (const std::string_view id : request.groups) {
    if (!seen.insert(id).second) continue;
    DescribedGroup& result = parts->response.groups.emplace_back();
    result.group_id = id;
    parts->add_part();
    auto done = [&here, parts, id, &result](Result<std::optional<StoredGroup>> group) {
      if (group && !*group && parts->exchange->version() < kFirstDescribeWithNotFound) {
        here.run_or_post([parts, id, &result] { describe_as_classic_group(parts, id, result); });
        return;
      }
      show_description(result, parts->exchange->version(), std::move(group));
      parts->finish();
    };
    auto admitted = admit_group<Action::kGroupDescribe>(*parts->exchange, id, seen.size() == 1);
    if (!admitted) {
      done(std::unexpected(admitted.error()));
      continue;
    }
    if (request.include_authorized_operations)
      result.authorized_operations = authorized_group_operations(*admitted);
    describe_group(std::move(*admitted), std::move(done));
  }
  parts->finish();
}

// Clients ask every broker, and join the lists.
void list_groups(ExchangePtr exchange, wire::ListGroupsRequest request) {
  const GroupQuery query{.name_space = exchange->name_space(), .members = false, .offsets = false};
  auto admitted = admit_group<Action::kGroupList>(*exchange, {});
  auto done = [exchange = std::move(exchange),
               request = std::move(request)](Result<std::vector<GroupView>> groups) {
    wire::ListGroupsResponse response;
    if (!groups) {
      response.error_code = is_access_denied(groups.error())
                                ? wire::ErrorCode::kClusterAuthorizationFailed
                                : wire::ErrorCode::kCoordinatorNotAvailable;
    }
    if (!groups) return exchange->respond(response);
    std::set<GroupState> states;
    for (const GroupState state :
         {GroupState::kEmpty, GroupState::kPreparingRebalance, GroupState::kCompletingRebalance,
          GroupState::kStable, GroupState::kAssigning, GroupState::kReconciling}) {
      if (passes_filter(request.states_filter, group_state_name(state))) states.insert(state);
    }
    std::set<GroupType> types;
    for (const GroupType type : {GroupType::kClassic, GroupType::kConsumer, GroupType::kShare}) {
      if (passes_filter(request.types_filter, group_type_name(type))) types.insert(type);
    }
    for (GroupView& group : *groups) {
      if (!states.contains(group.state) || !types.contains(group.type)) continue;
      auto& listed = response.groups.emplace_back();
      listed.group_id = std::move(group.key.id);
      listed.protocol_type = std::move(group.protocol_type);
      listed.group_state = group_state_name(group.state);
      listed.group_type = group_type_name(group.type);
    }
    exchange->respond(response);
  };
  if (!admitted) return done(std::unexpected(admitted.error()));
  list_local_groups(std::move(*admitted), query, std::move(done));
}

void delete_groups(ExchangePtr exchange, wire::DeleteGroupsRequest request) {
  const auto parts =
      std::make_shared<PartedResponse<wire::DeleteGroupsResponse>>(std::move(exchange));
  parts->response.results.reserve(request.groups_names.size());  // the callbacks refer to its items
  std::set<std::string_view> seen;
  for (const std::string_view id : request.groups_names) {
    if (!seen.insert(id).second) continue;
    auto& result = parts->response.results.emplace_back();
    result.group_id = id;
    parts->add_part();
    auto done = [parts, &result](const Result<GroupError>& deleted) {
      result.error_code = deleted ? group_error_code(*deleted) : group_error_code(deleted.error());
      parts->finish();
    };
    if (auto admitted = admit_group<Action::kGroupDelete>(*parts->exchange, id, seen.size() == 1))
      delete_group(std::move(*admitted), std::move(done));
    else
      done(std::unexpected(admitted.error()));
  }
  parts->finish();
}

}  // namespace andyx::server::kafka
