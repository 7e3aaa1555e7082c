// DescribeTopicPartitions: the partitions of topics, in pages.
#include <algorithm>
#include <set>

#include "server/api/admission.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/kafka/admin/cluster.h"
#include "server/kafka/admin/handlers.h"
#include "server/kafka/admin/outcome.h"

namespace andyx::server::kafka {
namespace {

constexpr std::int32_t kMaxDescribedPartitions = 2'000;

std::set<std::string_view> names_to_describe(const Exchange& exchange,
                                             const wire::DescribeTopicPartitionsRequest& request) {
  std::set<std::string_view> names;
  for (const auto& topic : request.topics) names.insert(topic.name);
  if (!names.empty()) return names;
  const Session& session = *exchange.session();
  each_topic_in(session.image(), exchange.name_space(), [&](const auto& topic) {
    if (names.size() <= kMaxDescribedPartitions + 1 &&
        (!request.cursor || topic->name.topic >= request.cursor->topic_name) &&
        session.access().shows(session, *topic))
      names.insert(topic->name.topic);
  });
  if (listed_offsets_topic(exchange)) names.insert(kOffsetsTopicName);
  return names;
}

void respond_with_partitions(Exchange& exchange,
                             const wire::DescribeTopicPartitionsRequest& request) {
  Session& session = *exchange.session();
  const auto admitted = admit<Action::kFindTopics>(session, {.bytes = exchange.request_bytes()});
  if (!admitted && !is_access_denied(admitted.error())) return exchange.close(admitted.error());
  const std::vector<ListedBroker> brokers = listed_brokers(exchange);
  const auto cursor = request.cursor.value_or(wire::DescribeTopicPartitionsRequest::Cursor{});
  std::int32_t room = std::clamp(request.response_partition_limit, 1, kMaxDescribedPartitions);
  wire::DescribeTopicPartitionsResponse response;
  for (const std::string_view name : names_to_describe(exchange, request)) {
    if (name < cursor.topic_name) continue;
    if (room == 0 && !response.next_cursor) response.next_cursor = {std::string(name), 0};
    if (response.next_cursor) break;
    auto& out = response.topics.emplace_back();
    out.name = name;
    const bool is_authorized =
        admitted && check_topic(*admitted, topic_path(exchange.name_space(), name), false);
    const auto topic = find_listed_topic(session.image(), exchange.name_space(), name);
    if (!is_authorized || !topic) {
      out.error_code =
          is_authorized ? error_code_of(topic.error()) : wire::ErrorCode::kTopicAuthorizationFailed;
      continue;
    }
    out.topic_id = topic_uuid(session.image(), (*topic)->id);
    out.is_internal = (*topic)->internal();
    out.topic_authorized_operations = topic_operations(session, *topic);
    const PartitionList& records = (*topic)->partitions();
    std::size_t index = name == cursor.topic_name
                            ? static_cast<std::size_t>(std::max(cursor.partition_index, 0))
                            : 0;
    for (; index < records.size() && room > 0; ++index, --room) {
      auto& partition = out.partitions.emplace_back();
      describe_partition(records[index], brokers, partition);
      partition.eligible_leader_replicas.emplace(records[index].eligible.begin(),
                                                 records[index].eligible.end());
      partition.last_known_elr.emplace();
    }
    if (index < records.size())
      response.next_cursor = {std::string(name), static_cast<std::int32_t>(index)};
  }
  exchange.respond(response);
}

}  // namespace

void describe_topic_partitions(const ExchangePtr& exchange,
                               const wire::DescribeTopicPartitionsRequest& request) {
  when_announced(exchange, [exchange, request] { respond_with_partitions(*exchange, request); });
}

}  // namespace andyx::server::kafka
