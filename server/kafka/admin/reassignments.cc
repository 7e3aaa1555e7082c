// AlterPartitionReassignments and ListPartitionReassignments.
#include <map>
#include <set>

#include "server/api/operate.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/core/metadata/setting_keys.h"
#include "server/kafka/admin/handlers.h"
#include "server/kafka/admin/outcome.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {
namespace {

bool is_being_moved(const PartitionRecord& record) {
  return record.joining != 0 || record.moving_from != 0 || record.is_reassigning();
}

// Adds the partitions of `topic` that are gaining or losing a replica. Null `only` selects all.
void add_reassignments(const Topic& topic, std::string_view name,
                       const std::set<std::int32_t>* only,
                       wire::ListPartitionReassignmentsResponse& response) {
  wire::ListPartitionReassignmentsResponse::OngoingTopicReassignment ongoing;
  for (const PartitionRecord& record : topic.partitions()) {
    const auto index = static_cast<std::int32_t>(record.index);
    if (!is_being_moved(record) || (only && !only->contains(index))) continue;
    auto& partition = ongoing.partitions.emplace_back();
    partition.partition_index = index;
    partition.replicas = listed_replicas(record);
    if (record.is_reassigning()) {
      for (const std::int32_t id : partition.replicas) {
        if (!holds(record.assigned, static_cast<NodeId>(id)))
          partition.removing_replicas.push_back(id);
        else if (!holds(record.assigned_before, static_cast<NodeId>(id)))
          partition.adding_replicas.push_back(id);
      }
      continue;
    }
    if (record.joining != 0)
      partition.adding_replicas = {static_cast<std::int32_t>(record.joining)};
    if (record.moving_from != 0)
      partition.removing_replicas = {static_cast<std::int32_t>(record.moving_from)};
  }
  if (ongoing.partitions.empty()) return;
  ongoing.name = name;
  response.topics.push_back(std::move(ongoing));
}

AdminResult<> fill_reassignments(Exchange& exchange,
                                 const wire::ListPartitionReassignmentsRequest& request,
                                 wire::ListPartitionReassignmentsResponse& response) {
  Session& session = *exchange.session();
  const auto admitted = admit<Action::kTopicList>(session, {.bytes = exchange.request_bytes()});
  if (!admitted) return admin_error(admitted.error(), wire::ErrorCode::kClusterAuthorizationFailed);
  if (!request.topics) {
    each_topic_in(session.image(), exchange.name_space(), [&](const auto& topic) {
      if (session.access().shows(session, *topic))
        add_reassignments(*topic, topic->name.topic, nullptr, response);
    });
    return {};
  }
  std::map<std::string_view, std::set<std::int32_t>> wanted;
  for (const auto& topic : *request.topics)
    wanted[topic.name].insert(topic.partition_indexes.begin(), topic.partition_indexes.end());
  for (const auto& [name, partitions] : wanted) {
    const auto topic = find_topic(session.image(), exchange.name_space(), name);
    if (topic && session.access().shows(session, **topic))
      add_reassignments(**topic, name, &partitions, response);
  }
  return {};
}

AdminResult<AssignReplicasCommand> assignment_of(
    const Exchange& exchange, std::string_view name,
    const wire::AlterPartitionReassignmentsRequest::ReassignablePartition& wanted,
    bool may_change_factor) {
  const auto topic = find_listed_topic(exchange.loop().image(), exchange.name_space(), name);
  if (!topic) return admin_error(topic.error());
  AssignReplicasCommand command{
      (*topic)->id, static_cast<std::uint32_t>(wanted.partition_index), {}};
  const PartitionRecord* record =
      exchange.loop().image().find_partition(command.topic_id, command.partition);
  if (record == nullptr)
    return admin_error(wire::ErrorCode::kUnknownTopicOrPartition,
                       "the topic has no such partition");
  if (!wanted.replicas) {
    if (is_being_moved(*record)) return command;
    return admin_error(wire::ErrorCode::kNoReassignmentInProgress,
                       "the partition is not being reassigned");
  }
  if (wanted.replicas->empty())
    return admin_error(wire::ErrorCode::kInvalidReplicaAssignment, "the list of replicas is empty");
  if (!may_change_factor && wanted.replicas->size() != (*topic)->wanted_replicas(*record))
    return admin_error(wire::ErrorCode::kInvalidReplicationFactor,
                       "the request does not allow changing the replication factor");
  command.replicas.assign(wanted.replicas->begin(), wanted.replicas->end());
  return command;
}

Settings audited_reassignments(const wire::AlterPartitionReassignmentsRequest& request) {
  Settings audited;
  for (const auto& topic : request.topics) {
    if (audited.size() < limits::kMaxKafkaConfigs)
      audited.emplace_back("topic", server::quoted(topic.name));
  }
  return audited;
}

}  // namespace

void alter_partition_reassignments(const ExchangePtr& exchange,
                                   const wire::AlterPartitionReassignmentsRequest& request) {
  const auto response = respond_when_released<wire::AlterPartitionReassignmentsResponse>(exchange);
  response->allow_replication_factor_change = request.allow_replication_factor_change;
  const auto admitted = admit<Action::kPartitionMove>(*exchange->session(),
                                                      {.settings = audited_reassignments(request)});
  if (!admitted) return report_outcome(*response, cluster_outcome(admitted));
  CommandList<AssignReplicasCommand> commands;
  for (const auto& topic : request.topics) {
    auto& results = response->responses.emplace_back();
    results.name = topic.name;
    results.partitions.reserve(topic.partitions.size());
    for (const auto& wanted : topic.partitions) {
      auto& result = results.partitions.emplace_back();
      result.partition_index = wanted.partition_index;
      auto command =
          assignment_of(*exchange, topic.name, wanted, request.allow_replication_factor_change);
      report_outcome(result, command);
      if (!command) continue;
      result.error_code = wire::ErrorCode::kRequestTimedOut;
      commands.emplace_back(std::move(*command), [response, &result](const Status& assigned) {
        report_outcome(result, assigned);
        if (!assigned && (assigned.error().code == ErrorCode::kBadArgument ||
                          assigned.error().code == ErrorCode::kUnknownNode))
          result.error_code = wire::ErrorCode::kInvalidReplicaAssignment;
      });
    }
  }
  assign_replicas(*admitted, std::move(commands));
}

void list_partition_reassignments(const ExchangePtr& exchange,
                                  const wire::ListPartitionReassignmentsRequest& request) {
  wire::ListPartitionReassignmentsResponse response;
  report_outcome(response, fill_reassignments(*exchange, request, response));
  exchange->respond(response);
}

}  // namespace andyx::server::kafka
