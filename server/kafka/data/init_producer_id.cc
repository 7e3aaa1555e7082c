// InitProducerId, for idempotent producers. Each request gets a new id, as in Kafka, even if it
// names the producer's current one.
#include <utility>

#include "server/api/append.h"
#include "server/base/log.h"
#include "server/broker/session.h"
#include "server/kafka/data/handlers.h"
#include "server/kafka/errors.h"

namespace andyx::server::kafka {
namespace {

void respond_without_id(Exchange& exchange, wire::ErrorCode code) {
  wire::InitProducerIdResponse response;
  response.error_code = code;
  response.producer_epoch = -1;
  exchange.respond(response);
}

}  // namespace

void init_producer_id(ExchangePtr exchange, wire::InitProducerIdRequest request) {
  Session& session = *exchange->session();
  auto admitted = admit<Action::kProducerIdCreate>(session);
  if (!admitted) {
    return respond_without_id(*exchange, is_access_denied(admitted.error())
                                             ? wire::ErrorCode::kClusterAuthorizationFailed
                                             : wire::ErrorCode::kCoordinatorLoadInProgress);
  }
  if (request.transactional_id && !request.transactional_id->empty()) {
    // Clients retry most other codes until they time out. The response cannot carry a message.
    if (session.not_reported("transactions")) {
      log::info("rejected a Kafka producer, because transactions are not supported",
                {{"peer", session.peer()}, {"remedy", "Remove transactional.id."}});
    }
    return respond_without_id(*exchange, wire::ErrorCode::kTransactionalIdAuthorizationFailed);
  }
  create_producer_id(std::move(*admitted), [exchange](const Result<ProducerId>& id) {
    if (!id) return respond_without_id(*exchange, wire::ErrorCode::kCoordinatorLoadInProgress);
    wire::InitProducerIdResponse response;
    response.producer_id = static_cast<std::int64_t>(*id);
    exchange->respond(response);
  });
}

}  // namespace andyx::server::kafka
