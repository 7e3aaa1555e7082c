// OffsetCommit, TxnOffsetCommit and OffsetDelete.
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "server/broker/calls/transaction_calls.h"
#include "server/broker/loop/core_loop.h"
#include "server/kafka/groups/group_exchange.h"
#include "server/kafka/groups/handlers.h"
#include "server/kafka/transactions/transaction_exchange.h"

namespace andyx::server::kafka {
namespace {

constexpr std::int16_t kFirstCommitWithTopicIds = 10;
constexpr std::int16_t kFirstAbortableTxnCommit = 4;
constexpr std::int16_t kFirstTxnCommitThatAdds = 5;
constexpr std::int16_t kFirstTxnCommitWithTopicIds = 6;  // and with the errors of KIP-848

using FoundGroupTopic = std::expected<std::shared_ptr<const Topic>, wire::ErrorCode>;

wire::ErrorCode check_partition(const FoundGroupTopic& topic, std::int32_t index) {
  if (!topic) return topic.error();
  return index >= 0 && static_cast<std::size_t>(index) < (*topic)->partitions().size()
             ? wire::ErrorCode::kNone
             : wire::ErrorCode::kUnknownTopicOrPartition;
}

// The partitions that have no error yet were sent to the coordinator, in this order.
template <typename Response, typename CodeOf>
void fill_in_results(Response& response, CodeOf code_of) {
  std::size_t item = 0;
  for (auto& topic : response.topics) {
    for (auto& partition : topic.partitions) {
      if (partition.error_code == wire::ErrorCode::kNone) partition.error_code = code_of(item++);
    }
  }
}

// Adds the request's partitions to the response, and returns a commit of those without an error.
template <typename Request, typename Response>
GroupCommitRequest prepare_commit(const Request& request, bool by_id,
                                  const Result<Admitted<Action::kGroupConsume>>& admitted,
                                  Response& response) {
  GroupCommitRequest commit{.member = {std::string(request.member_id),
                                       std::string(request.group_instance_id.value_or(""))},
                            .generation = request.generation_id_or_member_epoch};
  for (const auto& wanted : request.topics) {
    const FoundGroupTopic topic =
        admitted ? find_group_topic(*admitted, wanted.name, by_id ? &wanted.topic_id : nullptr,
                                    Right::kConsume)
                 : std::unexpected(group_error_code(admitted.error()));
    auto& results = response.topics.emplace_back();
    results.name = wanted.name;
    results.topic_id = wanted.topic_id;
    for (const auto& partition : wanted.partitions) {
      auto& result = results.partitions.emplace_back();
      result.partition_index = partition.partition_index;
      result.error_code = check_partition(topic, partition.partition_index);
      if (result.error_code != wire::ErrorCode::kNone) continue;
      commit.offsets.push_back(
          {.of = {(*topic)->id, static_cast<std::uint32_t>(partition.partition_index)},
           .offset = partition.committed_offset,
           // Epochs start at 1, and some clients send 0 if they know none.
           .leader_epoch =
               partition.committed_leader_epoch == 0 ? -1 : partition.committed_leader_epoch,
           .metadata = std::string(partition.committed_metadata.value_or(""))});
    }
  }
  return commit;
}

wire::ErrorCode txn_commit_error_code(GroupError error, std::int16_t version) {
  if (version < kFirstTxnCommitWithTopicIds &&
      (error == GroupError::kStaleEpoch || error == GroupError::kUnknownGroup))
    return wire::ErrorCode::kIllegalGeneration;
  return group_error_code(error);
}

wire::ErrorCode join_error_code(const Error& error, std::int16_t version) {
  if (error.code == ErrorCode::kTransactionState && version >= kFirstAbortableTxnCommit)
    return wire::ErrorCode::kTransactionAbortable;
  // This node may be cut off and no longer coordinate the group. After
  // COORDINATOR_LOAD_IN_PROGRESS, the client would retry here without a new lookup.
  if (error.code == ErrorCode::kTransactionBusy) return wire::ErrorCode::kCoordinatorNotAvailable;
  return transaction_error_code(error);
}

void reject_txn_commit(Exchange& exchange, wire::TxnOffsetCommitResponse& response,
                       wire::ErrorCode code) {
  fill_in_results(response, [code](std::size_t) { return code; });
  exchange.respond(response);
}

// Stores the offsets of a transaction that its coordinator has confirmed.
void commit_in_transaction(ExchangePtr exchange, std::string_view group, GroupCommitRequest commit,
                           wire::TxnOffsetCommitResponse response) {
  auto admitted = admit_group<Action::kGroupConsume>(*exchange, group, false);
  if (!admitted) return reject_txn_commit(*exchange, response, group_error_code(admitted.error()));
  commit_group_offsets(
      std::move(*admitted), std::move(commit),
      [exchange = std::move(exchange),
       response = std::move(response)](const Result<GroupOutcome>& outcome) mutable {
        fill_in_results(response, [&](std::size_t item) {
          return outcome ? txn_commit_error_code(outcome->of(item), exchange->version())
                         : group_error_code(outcome.error());
        });
        exchange->respond(response);
      });
}

}  // namespace

void offset_commit(ExchangePtr exchange, wire::OffsetCommitRequest request) {
  auto admitted = admit_group<Action::kGroupConsume>(*exchange, request.group_id);
  wire::OffsetCommitResponse response;
  GroupCommitRequest commit =
      prepare_commit(request, exchange->version() >= kFirstCommitWithTopicIds, admitted, response);
  if (commit.offsets.empty()) return exchange->respond(response);
  for (CommittedOffset& offset : commit.offsets) offset.retention_ms = request.retention_time_ms;
  commit_group_offsets(std::move(*admitted), std::move(commit),
                       [exchange = std::move(exchange), response = std::move(response)](
                           const Result<GroupOutcome>& outcome) mutable {
                         fill_in_results(response, [&](std::size_t item) {
                           return outcome ? group_error_code(outcome->of(item))
                                          : group_error_code(outcome.error());
                         });
                         exchange->respond(response);
                       });
}

// The transaction's coordinator is asked every time, so that it fences a producer with an old
// epoch.
void txn_offset_commit(ExchangePtr exchange, wire::TxnOffsetCommitRequest request) {
  wire::TxnOffsetCommitResponse response;
  GroupCommitRequest commit =
      prepare_commit(request, exchange->version() >= kFirstTxnCommitWithTopicIds,
                     admit_group<Action::kGroupConsume>(*exchange, request.group_id), response);
  if (const auto admitted =
          admit_transaction<Action::kTransactionWrite>(*exchange, request.transactional_id, false);
      !admitted)
    return reject_txn_commit(*exchange, response, transaction_error_code(admitted.error()));
  if (commit.offsets.empty()) return exchange->respond(response);

  CoreLoop& here = exchange->loop();
  const ParticipantId participant{
      here.image().group_topic_id,
      group_partition({exchange->name_space(), std::string(request.group_id)}, kGroupPartitions)};
  const PartitionRecord* log =
      here.image().find_partition(participant.topic, participant.partition);
  if (log == nullptr || log->main != here.node().config.node_id)
    return reject_txn_commit(*exchange, response, wire::ErrorCode::kNotCoordinator);
  commit.transaction.producer = static_cast<ProducerId>(request.producer_id);
  TransactionJoin join{
      .key = {exchange->name_space(), std::string(request.transactional_id)},
      .producer = {commit.transaction.producer, static_cast<std::uint32_t>(request.producer_epoch)},
      .adds = exchange->version() >= kFirstTxnCommitThatAdds,
      .participants = {participant}};
  join_transaction(
      here, std::move(join),
      [exchange = std::move(exchange), group = request.group_id, commit = std::move(commit),
       response = std::move(response)](const Result<TransactionNumber>& number) mutable {
        if (!number)
          return reject_txn_commit(*exchange, response,
                                   join_error_code(number.error(), exchange->version()));
        commit.transaction.number = *number;
        commit_in_transaction(std::move(exchange), group, std::move(commit), std::move(response));
      });
}

void offset_delete(ExchangePtr exchange, wire::OffsetDeleteRequest request) {
  wire::OffsetDeleteResponse response;
  auto admitted = admit_group<Action::kGroupDelete>(*exchange, request.group_id);
  if (!admitted) {
    response.error_code = group_error_code(admitted.error());
    return exchange->respond(response);
  }
  std::vector<TopicPartition> partitions;
  for (const auto& wanted : request.topics) {
    const FoundGroupTopic topic =
        find_group_topic(*admitted, wanted.name, nullptr, Right::kConsume);
    auto& results = response.topics.emplace_back();
    results.name = wanted.name;
    for (const auto& partition : wanted.partitions) {
      auto& result = results.partitions.emplace_back();
      result.partition_index = partition.partition_index;
      result.error_code = check_partition(topic, partition.partition_index);
      if (result.error_code == wire::ErrorCode::kNone)
        partitions.push_back({(*topic)->id, static_cast<std::uint32_t>(partition.partition_index)});
    }
  }
  delete_group_offsets(std::move(*admitted), std::move(partitions),
                       [exchange = std::move(exchange), response = std::move(response)](
                           const Result<GroupOutcome>& outcome) mutable {
                         response.error_code = outcome ? group_error_code(outcome->error)
                                                       : group_error_code(outcome.error());
                         if (response.error_code != wire::ErrorCode::kNone) response.topics.clear();
                         fill_in_results(response, [&](std::size_t item) {
                           return group_error_code(outcome->of(item));
                         });
                         exchange->respond(response);
                       });
}

}  // namespace andyx::server::kafka
