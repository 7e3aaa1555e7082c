// DescribeTransactions, ListTransactions and WriteTxnMarkers, which kafka-transactions uses.
#include <re2/re2.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/api/transactions.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/kafka/errors.h"
#include "server/kafka/names.h"
#include "server/kafka/transactions/handlers.h"
#include "server/kafka/transactions/transaction_exchange.h"

namespace andyx::server::kafka {
namespace {

// Only Kafka uses this state, but it is valid in a filter.
constexpr std::string_view kEpochFenceState = "PrepareEpochFence";
constexpr std::size_t kMaxIdPatternBytes = 1'024;
constexpr std::int64_t kMaxIdPatternMemory = 256 * limits::kKiB;

// Sends the response when the last part of the request has released it.
template <typename Response>
std::shared_ptr<Response> response_on_release(const ExchangePtr& exchange) {
  return {new Response(), [exchange](Response* released) {
            const std::unique_ptr<Response> response(released);
            exchange->respond(*response);
          }};
}

// On the connection's loop. The client sees only the topics that it may describe.
void show_transaction(const Exchange& exchange, const StoredTransaction& stored,
                      wire::DescribeTransactionsResponse::TransactionState& shown) {
  shown.transaction_state = transaction_state_name(stored.state);
  shown.transaction_timeout_ms = stored.timeout_ms;
  shown.transaction_start_time_ms = is_open(stored.state) ? stored.started_us / 1'000 : -1;
  shown.producer_id = static_cast<std::int64_t>(stored.producer.id);
  shown.producer_epoch = static_cast<std::int16_t>(stored.producer.epoch);
  const Session* const session = exchange.session();
  if (session == nullptr) return;
  TopicId previous = 0;
  bool is_visible = false;
  for (const ParticipantId participant : stored.participants) {
    if (std::exchange(previous, participant.topic) != participant.topic) {
      const auto topic = session->image().find_topic(participant.topic);
      is_visible = topic && (topic->internal() || session->access().shows(*session, *topic));
      if (is_visible) {
        shown.topics.push_back({.topic = topic->internal()
                                             ? std::string(kOffsetsTopicName)
                                             : kafka_name(topic->name, exchange.name_space())});
      }
    }
    if (is_visible)
      shown.topics.back().partitions.push_back(static_cast<std::int32_t>(participant.partition));
  }
}

struct TransactionFilter {
  bool has_states = false;
  std::set<TransactionState> states;
  std::set<std::int64_t> producer_ids;
  std::int64_t longer_than_ms = -1;
  std::unique_ptr<RE2> pattern;

  bool passes(const StoredTransaction& stored, TimeUs now_us) const {
    return (!has_states || states.contains(stored.state)) &&
           (producer_ids.empty() ||
            producer_ids.contains(static_cast<std::int64_t>(stored.producer.id))) &&
           (longer_than_ms < 0 ||
            (is_open(stored.state) && (now_us - stored.started_us) / 1'000 > longer_than_ms)) &&
           (!pattern || RE2::FullMatch(stored.key.id, *pattern));
  }
};

// Reports invalid parts of the request in `response`.
TransactionFilter filter_of(const wire::ListTransactionsRequest& request,
                            wire::ListTransactionsResponse& response) {
  TransactionFilter filter;
  filter.has_states = !request.state_filters.empty();
  filter.producer_ids.insert(request.producer_id_filters.begin(),
                             request.producer_id_filters.end());
  filter.longer_than_ms = request.duration_filter;
  for (const std::string_view name : request.state_filters) {
    bool is_known = name == kEpochFenceState;
    for (std::uint8_t value = 0; value <= std::to_underlying(TransactionState::kDead); ++value) {
      if (name != transaction_state_name(TransactionState{value})) continue;
      filter.states.insert(TransactionState{value});
      is_known = true;
    }
    if (!is_known) response.unknown_state_filters.emplace_back(name);
  }
  const std::string pattern(request.transactional_id_pattern.value_or(""));
  if (pattern.empty()) return filter;
  RE2::Options options;
  options.set_log_errors(false);
  options.set_max_mem(kMaxIdPatternMemory);
  if (pattern.size() <= kMaxIdPatternBytes)
    filter.pattern = std::make_unique<RE2>(pattern, options);
  if (!filter.pattern || !filter.pattern->ok())
    response.error_code = wire::ErrorCode::kInvalidRegularExpression;
  return filter;
}

using RequestedMarker = wire::WriteTxnMarkersRequest::WritableTxnMarker;
using MarkerOutcome = wire::WriteTxnMarkersResponse::WritableTxnMarkerResult;

void report_marker(MarkerOutcome& outcome, wire::ErrorCode code) {
  for (auto& topic : outcome.topics) {
    for (auto& partition : topic.partitions) partition.error_code = code;
  }
}

wire::ErrorCode abort_error_code(const Error& error) {
  return is_access_denied(error) ? wire::ErrorCode::kClusterAuthorizationFailed
                                 : transaction_error_code(error);
}

// Returns the open transaction of the marker's producer if it includes all named partitions.
const StoredTransaction* find_marked(const Exchange& exchange, const RequestedMarker& marker,
                                     const std::vector<StoredTransaction>& open) {
  const auto found = std::ranges::find(open, static_cast<ProducerId>(marker.producer_id),
                                       [](const StoredTransaction& each) { return each.owner.id; });
  if (found == open.end() || marker.topics.empty()) return nullptr;
  for (const auto& named : marker.topics) {
    const auto topic = find_topic(exchange.loop().image(), exchange.name_space(), named.name);
    if (!topic || named.partition_indexes.empty()) return nullptr;
    for (const std::int32_t index : named.partition_indexes) {
      if (!std::ranges::binary_search(
              found->participants, ParticipantId{(*topic)->id, static_cast<std::uint32_t>(index)}))
        return nullptr;
    }
  }
  return &*found;
}

void abort_marked(const ExchangePtr& exchange, const wire::WriteTxnMarkersRequest& request,
                  const Result<std::vector<StoredTransaction>>& open) {
  const auto response = response_on_release<wire::WriteTxnMarkersResponse>(exchange);
  response->markers.resize(request.markers.size());
  for (std::size_t i = 0; i < request.markers.size(); ++i) {
    const RequestedMarker& marker = request.markers[i];
    MarkerOutcome& outcome = response->markers[i];
    outcome.producer_id = marker.producer_id;
    for (const auto& topic : marker.topics) {
      outcome.topics.push_back({.name = std::string(topic.name)});
      for (const std::int32_t index : topic.partition_indexes)
        outcome.topics.back().partitions.push_back({.partition_index = index});
    }
    const StoredTransaction* stored = open ? find_marked(*exchange, marker, *open) : nullptr;
    if (marker.transaction_result) {
      report_marker(outcome, wire::ErrorCode::kInvalidRequest);
    } else if (stored == nullptr) {
      report_marker(outcome,
                    open ? wire::ErrorCode::kInvalidTxnState : abort_error_code(open.error()));
    } else if (auto admitted =
                   admit_transaction<Action::kTransactionAbort>(*exchange, stored->key.id, false)) {
      abort_transaction(std::move(*admitted),
                        {stored->owner.id, static_cast<std::uint32_t>(marker.producer_epoch)},
                        [response, &outcome](const Status& aborted) {
                          if (!aborted) report_marker(outcome, abort_error_code(aborted.error()));
                        });
    } else {
      report_marker(outcome, abort_error_code(admitted.error()));
    }
  }
}

}  // namespace

void describe_transactions(ExchangePtr exchange, wire::DescribeTransactionsRequest request) {
  // A repeated id would multiply the size of the response.
  std::set<std::string_view> seen;
  std::erase_if(request.transactional_ids,
                [&](std::string_view id) { return !seen.insert(id).second; });
  const auto response = response_on_release<wire::DescribeTransactionsResponse>(exchange);
  response->transaction_states.resize(request.transactional_ids.size());
  for (std::size_t i = 0; i < request.transactional_ids.size(); ++i) {
    auto& shown = response->transaction_states[i];
    shown.transactional_id = request.transactional_ids[i];
    auto done = [exchange, response, &shown](Result<StoredTransaction> found) {
      exchange->loop().run_or_post([exchange, response, &shown, found = std::move(found)] {
        if (found) return show_transaction(*exchange, *found, shown);
        shown.error_code = found.error().code == ErrorCode::kUnknownTransaction
                               ? wire::ErrorCode::kTransactionalIdNotFound
                               : transaction_error_code(found.error());
      });
    };
    if (auto admitted = admit_transaction<Action::kTransactionDescribe>(
            *exchange, request.transactional_ids[i], i == 0))
      describe_transaction(std::move(*admitted), std::move(done));
    else
      done(std::unexpected(admitted.error()));
  }
}

// Clients send this request to every broker, and merge the lists.
void list_transactions(ExchangePtr exchange, wire::ListTransactionsRequest request) {
  wire::ListTransactionsResponse response;
  auto admitted = admit_transaction<Action::kTransactionList>(*exchange, {});
  TransactionFilter filter = filter_of(request, response);
  if (!admitted) response.error_code = abort_error_code(admitted.error());
  if (response.error_code != wire::ErrorCode::kNone) return exchange->respond(response);
  TransactionQuery query{
      .name_space = exchange->name_space(),
      .open_only = filter.longer_than_ms >= 0 ||
                   (filter.has_states && std::ranges::all_of(filter.states, is_open))};
  server::list_transactions(
      std::move(*admitted), std::move(query), TransactionScope::kThisNode,
      [exchange, response = std::move(response),
       filter = std::move(filter)](Result<std::vector<StoredTransaction>> found) mutable {
        if (!found) {
          response.error_code = found.error().code == ErrorCode::kLimitReached
                                    ? wire::ErrorCode::kPolicyViolation
                                    : wire::ErrorCode::kCoordinatorLoadInProgress;
          return exchange->respond(response);
        }
        const TimeUs now_us = net::wall_time_us();
        for (StoredTransaction& stored : *found) {
          if (!filter.passes(stored, now_us)) continue;
          response.transaction_states.push_back(
              {std::move(stored.key.id), static_cast<std::int64_t>(stored.producer.id),
               std::string(transaction_state_name(stored.state))});
        }
        exchange->respond(response);
      });
}

// A marker in one partition could contradict the coordinator's decision, so the coordinator aborts
// the whole transaction instead.
void write_txn_markers(ExchangePtr exchange, wire::WriteTxnMarkersRequest request) {
  auto admitted = admit_transaction<Action::kTransactionList>(*exchange, {});
  if (!admitted) return abort_marked(exchange, request, std::unexpected(admitted.error()));
  server::list_transactions(
      std::move(*admitted), {.name_space = exchange->name_space(), .open_only = true},
      TransactionScope::kCluster,
      [exchange, request = std::move(request)](const Result<std::vector<StoredTransaction>>& open) {
        abort_marked(exchange, request, open);
      });
}

}  // namespace andyx::server::kafka
