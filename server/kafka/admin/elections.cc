// ElectLeaders: preferred and unclean elections.
#include <algorithm>

#include "server/api/operate.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/kafka/admin/handlers.h"
#include "server/kafka/admin/outcome.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {
namespace {

constexpr std::int8_t kPreferredElection = 0, kUncleanElection = 1;

AdminResult<ElectMainCommand> election_of(const Image& image, TopicId topic, std::int32_t index,
                                          std::int8_t type) {
  if (type != kPreferredElection && type != kUncleanElection)
    return admin_error(wire::ErrorCode::kInvalidRequest, "the election type is unknown");
  const PartitionRecord* record = image.find_partition(topic, static_cast<std::uint32_t>(index));
  if (record == nullptr)
    return admin_error(wire::ErrorCode::kUnknownTopicOrPartition, "there is no such partition");
  ElectMainCommand election{topic, record->index,
                            static_cast<NodeId>(listed_replicas(*record).front()),
                            record->main_epoch, type == kUncleanElection};
  if (election.forced ? record->main != 0 : record->main == election.node)
    return admin_error(wire::ErrorCode::kElectionNotNeeded, "the partition needs no election");
  if (!election.forced) {
    if (holds(record->in_sync, election.node)) return election;
    return admin_error(wire::ErrorCode::kPreferredLeaderNotAvailable,
                       "the first replica is not in sync");
  }
  const auto online =
      std::ranges::find_if(record->replicas, [&](NodeId id) { return image.find_node(id)->alive; });
  if (online == record->replicas.end())
    return admin_error(wire::ErrorCode::kEligibleLeadersNotAvailable, "no replica is online");
  election.node = *online;
  return election;
}

// Returns the partitions of the namespace that need an election.
std::vector<wire::ElectLeadersRequest::TopicPartitions> needed_elections(const Exchange& exchange,
                                                                         std::int8_t type) {
  const Image& image = exchange.loop().image();
  std::vector<wire::ElectLeadersRequest::TopicPartitions> needed;
  each_topic_in(image, exchange.name_space(), [&](const auto& topic) {
    needed.push_back({.topic = topic->name.topic});
    for (std::int32_t index = 0; std::cmp_less(index, topic->partitions().size()); ++index) {
      const auto election = election_of(image, topic->id, index, type);
      if (election || election.error().code != wire::ErrorCode::kElectionNotNeeded)
        needed.back().partitions.push_back(index);
    }
  });
  return needed;
}

}  // namespace

void elect_leaders(const ExchangePtr& exchange, wire::ElectLeadersRequest request) {
  const auto response = respond_when_released<wire::ElectLeadersResponse>(exchange);
  const auto admitted = admit<Action::kPartitionElect>(
      *exchange->session(),
      {.settings = {{"unclean", request.election_type == kUncleanElection ? "true" : "false"}}});
  if (!admitted) response->error_code = cluster_outcome(admitted).error().code;
  if (!request.topic_partitions) {
    if (!admitted) return;
    request.topic_partitions = needed_elections(*exchange, request.election_type);
  }
  const Image& image = exchange->loop().image();
  CommandList<ElectMainCommand> commands;
  for (const auto& [name, partitions] : *request.topic_partitions) {
    const auto topic = find_listed_topic(image, exchange->name_space(), name);
    auto& results = response->replica_election_results.emplace_back();
    results.topic = name;
    results.partition_result.reserve(partitions.size());
    for (const std::int32_t index : partitions) {
      auto& result = results.partition_result.emplace_back();
      result.partition_id = index;
      result.error_code = admitted ? wire::ErrorCode::kRequestTimedOut : response->error_code;
      if (!admitted) continue;
      if (const auto election =
              election_of(image, topic ? (*topic)->id : 0, index, request.election_type))
        commands.emplace_back(
            *election, [response, &result, forced = election->forced](const Status& elected) {
              report_outcome(result, elected);
              // The replica has just left the in-sync set, or its key index is not ready.
              if (!elected && !forced && elected.error().code == ErrorCode::kNotInSync)
                result.error_code = wire::ErrorCode::kPreferredLeaderNotAvailable;
            });
      else
        report_outcome(result, election);
    }
  }
  if (admitted) elect_mains(*admitted, std::move(commands));
}

}  // namespace andyx::server::kafka
