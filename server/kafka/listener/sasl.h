// SASL for Kafka clients: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER, with the same users,
// tokens, identity providers and limits on failed attempts as the other protocols. A failure closes
// the connection.
//
// Thread: the connection's loop.
#pragma once

#include <string_view>

#include "kafka_messages_generated.h"
#include "server/kafka/listener/pending_request.h"

namespace andyx::server::kafka {

void sasl_handshake(const PendingRequestPtr& pending, const wire::SaslHandshakeRequest& request);
void sasl_authenticate(const PendingRequestPtr& pending,
                       const wire::SaslAuthenticateRequest& request);
// Handles a frame that follows version 0 of SaslHandshake.
void sasl_raw_token(const PendingRequestPtr& pending, std::string_view token);

}  // namespace andyx::server::kafka
