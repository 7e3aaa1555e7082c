// FindCoordinator.
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "server/api/transactions.h"
#include "server/broker/loop/core_loop.h"
#include "server/kafka/errors.h"
#include "server/kafka/groups/group_exchange.h"
#include "server/kafka/groups/handlers.h"
#include "server/kafka/names.h"
#include "server/kafka/transactions/transaction_exchange.h"

namespace andyx::server::kafka {
namespace {

constexpr std::int8_t kGroupKeyType = 0, kTransactionKeyType = 1;
constexpr std::int16_t kFirstVersionWithKeys = 4;

using FoundCoordinator = wire::FindCoordinatorResponse::Coordinator;

void reject_key(FoundCoordinator& result, wire::ErrorCode code, std::string message) {
  result.node_id = result.port = -1;
  result.error_code = code;
  result.error_message = std::move(message);
}

void describe_coordinator(FoundCoordinator& result, const Exchange& exchange,
                          wire::ErrorCode if_denied, const Result<NodeId>& node) {
  if (!node) {
    return reject_key(
        result,
        is_access_denied(node.error()) ? if_denied : wire::ErrorCode::kCoordinatorNotAvailable,
        error_message_of(node.error()));
  }
  const KafkaListener* listener =
      find_listener(exchange.loop().image(), *node, exchange.listener());
  if (listener == nullptr) {
    return reject_key(result, wire::ErrorCode::kCoordinatorNotAvailable,
                      "The coordinator is node " + std::to_string(*node) +
                          ", which is offline or has no Kafka listener named " +
                          exchange.listener() + ".");
  }
  result.node_id = static_cast<std::int32_t>(*node);
  result.host = listener->host;
  result.port = listener->port;
  result.error_message.reset();
}

// Earlier versions have the fields of their one coordinator at the top level.
void finish_key(PartedResponse<wire::FindCoordinatorResponse>& parts,
                const FoundCoordinator& result) {
  if (parts.exchange->version() < kFirstVersionWithKeys) {
    parts.response.error_code = result.error_code;
    parts.response.error_message = result.error_message;
    parts.response.node_id = result.node_id;
    parts.response.host = result.host;
    parts.response.port = result.port;
  }
  parts.finish();
}

}  // namespace

void find_coordinator(ExchangePtr exchange, wire::FindCoordinatorRequest request) {
  if (exchange->version() < kFirstVersionWithKeys) request.coordinator_keys = {request.key};
  const auto parts =
      std::make_shared<PartedResponse<wire::FindCoordinatorResponse>>(std::move(exchange));
  parts->response.coordinators.resize(request.coordinator_keys.size());
  for (std::size_t i = 0; i < request.coordinator_keys.size(); ++i) {
    FoundCoordinator& result = parts->response.coordinators[i];
    result.key = request.coordinator_keys[i];
    parts->add_part();
    const bool is_group = request.key_type == kGroupKeyType;
    if (!is_group && request.key_type != kTransactionKeyType) {
      reject_key(result, wire::ErrorCode::kInvalidRequest,
                 "This server has only coordinators of groups and of transactions.");
      finish_key(*parts, result);
      continue;
    }
    auto done = [parts, &result, is_group](const Result<NodeId>& node) {
      describe_coordinator(result, *parts->exchange,
                           is_group ? wire::ErrorCode::kGroupAuthorizationFailed
                                    : wire::ErrorCode::kTransactionalIdAuthorizationFailed,
                           node);
      finish_key(*parts, result);
    };
    if (is_group) {
      if (auto admitted = admit_group<Action::kGroupDescribe>(*parts->exchange, result.key, i == 0))
        find_group_coordinator(std::move(*admitted), std::move(done));
      else
        done(std::unexpected(admitted.error()));
    } else if (auto admitted = admit_transaction<Action::kTransactionDescribe>(
                   *parts->exchange, result.key, i == 0)) {
      find_transaction_coordinator(std::move(*admitted), std::move(done));
    } else {
      done(std::unexpected(admitted.error()));
    }
  }
  parts->finish();
}

}  // namespace andyx::server::kafka
