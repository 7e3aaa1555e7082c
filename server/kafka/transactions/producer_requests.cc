// InitProducerId with a transactional id, AddPartitionsToTxn, AddOffsetsToTxn and EndTxn.
#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "server/api/transactions.h"
#include "server/base/log.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/core/group/group_view.h"
#include "server/kafka/errors.h"
#include "server/kafka/names.h"
#include "server/kafka/transactions/handlers.h"
#include "server/kafka/transactions/transaction_exchange.h"

namespace andyx::server::kafka {
namespace {

using RequestKind = TransactionRequest::Kind;
using Writer = Result<Admitted<Action::kTransactionWrite>>;

// The first versions that have the code PRODUCER_FENCED.
constexpr std::int16_t kInitFencedVersion = 4, kOtherFencedVersion = 2;
constexpr std::int16_t kEndRaisesEpochVersion = 5;

TransactionProducer producer_of(std::int64_t id, std::int16_t epoch) {
  if (id < 0 || epoch < 0) return {};
  return {static_cast<ProducerId>(id), static_cast<std::uint32_t>(epoch)};
}

// These responses cannot carry a message, so the log explains what a user has to change.
void log_rejection(const ExchangePtr& exchange, const Error& error) {
  exchange->loop().run_or_post([exchange, error] {
    Session* const session = exchange->session();
    if (session == nullptr || !session->not_reported("transaction")) return;
    log::info("rejected a request of a transactional producer",
              {{"peer", session->peer()}, {"message", error.message}, {"remedy", error.remedy()}});
  });
}

// Responds with the result of `make_response(code, producer)`, which is called on any loop.
template <typename MakeResponse>
void ask_coordinator(ExchangePtr exchange, Writer admitted, TransactionRequest request,
                     MakeResponse make_response) {
  const bool has_fenced =
      exchange->version() >=
      (request.kind == RequestKind::kInit ? kInitFencedVersion : kOtherFencedVersion);
  if (!request.raises_epoch) request.connection = exchange->session()->id();
  // Before 3.7.1, Java's fenceProducers does not retry the usual code (KAFKA-16570).
  const wire::ErrorCode busy = request.kind == RequestKind::kInit
                                   ? wire::ErrorCode::kCoordinatorLoadInProgress
                                   : wire::ErrorCode::kConcurrentTransactions;
  auto done = [exchange = std::move(exchange), has_fenced, busy,
               make_response =
                   std::move(make_response)](const Result<TransactionGrant>& grant) mutable {
    if (grant) return exchange->respond(make_response(wire::ErrorCode::kNone, grant->producer));
    const Error& error = grant.error();
    if (error.code == ErrorCode::kConnectionLost) return exchange->close(error);
    const bool is_busy = error.code == ErrorCode::kTransactionBusy;
    if (is_busy || error.code == ErrorCode::kLimitReached ||
        error.code == ErrorCode::kBadArgument || error.code == ErrorCode::kBadName)
      log_rejection(exchange, error);
    exchange->respond(make_response(is_busy ? busy : transaction_error_code(error, has_fenced),
                                    TransactionProducer{}));
  };
  if (!admitted) return done(std::unexpected(admitted.error()));
  transact(std::move(*admitted), std::move(request), std::move(done));
}

template <typename Response>
Response response_with_producer(wire::ErrorCode code, TransactionProducer producer) {
  Response response;
  response.error_code = code;
  response.producer_id = producer.id == 0 ? -1 : static_cast<std::int64_t>(producer.id);
  response.producer_epoch =
      producer.id == 0 ? std::int16_t{-1} : static_cast<std::int16_t>(producer.epoch);
  return response;
}

// A client without the permission does not learn whether the topic exists.
wire::ErrorCode check_added_topic(Session& session, const Place& place) {
  if (session.access().checks() && !session.access().check(session, Right::kProduce, place))
    return wire::ErrorCode::kTopicAuthorizationFailed;
  return place.topic && !place.topic->internal() ? wire::ErrorCode::kNone
                                                 : wire::ErrorCode::kUnknownTopicOrPartition;
}

}  // namespace

void init_transactional_producer(ExchangePtr exchange, wire::InitProducerIdRequest request) {
  if ((request.producer_id < 0) != (request.producer_epoch < 0)) {
    return exchange->respond(
        response_with_producer<wire::InitProducerIdResponse>(wire::ErrorCode::kInvalidRequest, {}));
  }
  Writer admitted =
      admit_transaction<Action::kTransactionWrite>(*exchange, *request.transactional_id);
  ask_coordinator(std::move(exchange), std::move(admitted),
                  {.kind = RequestKind::kInit,
                   .producer = producer_of(request.producer_id, request.producer_epoch),
                   .timeout_ms = request.transaction_timeout_ms},
                  response_with_producer<wire::InitProducerIdResponse>);
}

// Either all partitions are added or none is.
void add_partitions_to_txn(ExchangePtr exchange, wire::AddPartitionsToTxnRequest request) {
  Writer admitted = admit_transaction<Action::kTransactionWrite>(
      *exchange, request.v3_and_below_transactional_id);
  Session& session = *exchange->session();
  TransactionRequest add{.kind = RequestKind::kAdd,
                         .producer = producer_of(request.v3_and_below_producer_id,
                                                 request.v3_and_below_producer_epoch)};
  wire::AddPartitionsToTxnResponse response;
  bool is_valid = true;
  for (const auto& topic : request.v3_and_below_topics) {
    auto& results = response.results_by_topic_v3_and_below.emplace_back();
    results.name = topic.name;
    const Place place =
        Place::of_topic(session.image(), topic_path(exchange->name_space(), topic.name));
    const wire::ErrorCode of_topic = admitted
                                         ? check_added_topic(session, place)
                                         : wire::ErrorCode::kTransactionalIdAuthorizationFailed;
    for (const std::int32_t index : topic.partitions) {
      const auto partition = static_cast<std::uint32_t>(index);
      wire::ErrorCode code = of_topic;
      if (code == wire::ErrorCode::kNone && partition >= place.topic->partitions().size())
        code = wire::ErrorCode::kUnknownTopicOrPartition;
      if (code == wire::ErrorCode::kNone) {
        add.participants.push_back({place.topic->id, partition});
        code = wire::ErrorCode::kOperationNotAttempted;
      } else {
        is_valid = false;
      }
      results.results_by_partition.push_back({index, code});
    }
  }
  if (admitted && (!is_valid || add.participants.empty())) return exchange->respond(response);
  ask_coordinator(
      std::move(exchange), std::move(admitted), std::move(add),
      [response = std::move(response)](wire::ErrorCode code, TransactionProducer) mutable {
        for (auto& topic : response.results_by_topic_v3_and_below) {
          for (auto& result : topic.results_by_partition) result.partition_error_code = code;
        }
        return std::move(response);
      });
}

void add_offsets_to_txn(ExchangePtr exchange, wire::AddOffsetsToTxnRequest request) {
  const auto make_response = [](wire::ErrorCode code, TransactionProducer) {
    return wire::AddOffsetsToTxnResponse{.error_code = code};
  };
  Writer admitted =
      admit_transaction<Action::kTransactionWrite>(*exchange, request.transactional_id);
  const GroupKey group{exchange->name_space(), std::string(request.group_id)};
  if (admitted) {
    const auto consumer = admit<Action::kGroupConsume>(
        *exchange->session(), {.path = group.name_space, .name = group.id});
    if (!consumer) {
      return exchange->respond(make_response(is_access_denied(consumer.error())
                                                 ? wire::ErrorCode::kGroupAuthorizationFailed
                                                 : transaction_error_code(consumer.error()),
                                             {}));
    }
  }
  const ParticipantId offsets{exchange->loop().image().group_topic_id,
                              group_partition(group, kGroupPartitions)};
  ask_coordinator(std::move(exchange), std::move(admitted),
                  {.kind = RequestKind::kAdd,
                   .producer = producer_of(request.producer_id, request.producer_epoch),
                   .participants = {offsets}},
                  make_response);
}

void end_txn(ExchangePtr exchange, wire::EndTxnRequest request) {
  Writer admitted =
      admit_transaction<Action::kTransactionWrite>(*exchange, request.transactional_id);
  const bool raises_epoch = exchange->version() >= kEndRaisesEpochVersion;
  ask_coordinator(std::move(exchange), std::move(admitted),
                  {.kind = request.committed ? RequestKind::kCommit : RequestKind::kAbort,
                   .producer = producer_of(request.producer_id, request.producer_epoch),
                   .raises_epoch = raises_epoch},
                  response_with_producer<wire::EndTxnResponse>);
}

}  // namespace andyx::server::kafka
