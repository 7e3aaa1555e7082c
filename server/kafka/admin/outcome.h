// What the administrative handlers share: errors in Kafka's terms, and a response whose items are
// completed separately.
#pragma once

#include <expected>
#include <memory>
#include <string>
#include <utility>

#include "server/kafka/errors.h"
#include "server/kafka/exchange.h"

namespace andyx::server::kafka {

struct AdminError {
  wire::ErrorCode code{};
  std::string message;
};
template <typename T = void>
using AdminResult = std::expected<T, AdminError>;

inline std::unexpected<AdminError> admin_error(wire::ErrorCode code, std::string message) {
  return std::unexpected(AdminError{code, std::move(message)});
}

// `if_denied` is the code for missing permissions, which depends on the type of the resource.
inline std::unexpected<AdminError> admin_error(
    const Error& error, wire::ErrorCode if_denied = wire::ErrorCode::kTopicAuthorizationFailed) {
  wire::ErrorCode code = is_access_denied(error) ? if_denied : error_code_of(error);
  // This makes an admin client refresh its metadata and try another node.
  if (code == wire::ErrorCode::kNotLeaderOrFollower) code = wire::ErrorCode::kNotController;
  return admin_error(code, error_message_of(error));
}

// Converts the outcome of an operation on Kafka's resource Cluster.
template <typename T>
AdminResult<> cluster_outcome(const Result<T>& outcome) {
  if (outcome) return {};
  return admin_error(outcome.error(), wire::ErrorCode::kClusterAuthorizationFailed);
}

// Sets the error_code and the error_message of a response or of one of its items.
template <typename Item, typename T>
void report_outcome(Item& item, const AdminResult<T>& outcome) {
  item.error_code = outcome ? wire::ErrorCode::kNone : outcome.error().code;
  item.error_message.reset();
  if (!outcome) item.error_message = outcome.error().message;
}
template <typename Item, typename T>
void report_outcome(Item& item, const Result<T>& outcome) {
  report_outcome(item, outcome ? AdminResult<>{} : admin_error(outcome.error()));
}

// Returns a response that is sent when its last owner releases it, on any thread. Each operation in
// flight owns it through a pointer to its own item, and writes nothing else.
template <typename Response>
std::shared_ptr<Response> respond_when_released(ExchangePtr exchange) {
  struct Pending {
    explicit Pending(ExchangePtr owed) : exchange(std::move(owed)) {}
    ~Pending() { exchange->respond(response); }
    ExchangePtr exchange;
    Response response;
  };
  const auto pending = std::make_shared<Pending>(std::move(exchange));
  return {pending, &pending->response};
}

}  // namespace andyx::server::kafka
