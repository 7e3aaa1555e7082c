// DescribeProducers: the Kafka producers that a partition remembers, and their open transactions.
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "server/api/offsets.h"
#include "server/broker/session/session.h"
#include "server/core/batch/kafka_batch.h"
#include "server/kafka/data/handlers.h"
#include "server/kafka/data/pending_response.h"
#include "server/kafka/data/requested_topic.h"

namespace andyx::server::kafka {
namespace {

void report_producers(const Result<std::vector<KafkaProducerState>>& producers,
                      wire::DescribeProducersResponse::PartitionResponse& result) {
  if (!producers) {
    result.error_code = read_error_code_of(producers.error());
    result.error_message = error_message_of(producers.error());
    return;
  }
  result.error_code = wire::ErrorCode::kNone;
  for (const KafkaProducerState& producer : *producers) {
    const bool in_transaction = producer.transaction_start != kNoOffset;
    result.active_producers.push_back(
        {.producer_id = static_cast<std::int64_t>(producer.id),
         .producer_epoch = static_cast<std::int32_t>(producer.epoch),
         .last_sequence = producer.last_sequence,
         .last_timestamp = batch::timestamp_of_time(producer.last_append_time_us),
         // Markers need no coordinator epoch here, but kafka-transactions passes one on.
         .coordinator_epoch = in_transaction ? 0 : -1,
         .current_txn_start_offset =
             in_transaction ? static_cast<std::int64_t>(producer.transaction_start) : -1});
  }
}

}  // namespace

void describe_producers(ExchangePtr exchange, wire::DescribeProducersRequest request) {
  const auto pending = std::make_shared<PendingResponse<wire::DescribeProducersResponse>>(exchange);
  std::set<std::pair<TopicId, std::int32_t>> seen;
  pending->response().topics.reserve(request.topics.size());
  for (const auto& wanted : request.topics) {
    const RequestedTopic topic(*exchange, wanted.name);
    const auto admitted = topic.admit<Action::kProducerList>();
    auto& results = pending->response().topics.emplace_back();
    results.name = wanted.name;
    results.partitions.reserve(wanted.partition_indexes.size());
    for (const std::int32_t index : wanted.partition_indexes) {
      auto& result = results.partitions.emplace_back();
      result.partition_index = index;
      if (is_offsets_topic(exchange->session()->image(), exchange->name_space(), wanted.name))
        continue;
      result.error_code = admitted ? topic.check_partition(index) : admitted.error().code;
      if (result.error_code != wire::ErrorCode::kNone) continue;
      // Repeating a partition would multiply the size of the response.
      if (!seen.emplace(topic.topic()->id, index).second) {
        result.error_code = wire::ErrorCode::kInvalidRequest;
        continue;
      }
      result.error_code = wire::ErrorCode::kNotLeaderOrFollower;
      list_kafka_producers(
          *admitted, static_cast<std::uint32_t>(index),
          [pending, &result](const Result<std::vector<KafkaProducerState>>& producers) {
            report_producers(producers, result);
          });
    }
  }
}

}  // namespace andyx::server::kafka
