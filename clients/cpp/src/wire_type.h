// Converts a subscription's type and mode to and from their form in the protocol. Pure.
#pragma once

#include "andyx/types.h"
#include "frame_generated.h"

namespace andyx::client {

// The protocol describes a queue as a shared, nonresilient subscription with a flag.
inline protocol::SubscriptionType wire_type(SubscriptionType type) {
  if (type == SubscriptionType::kQueue) return protocol::SubscriptionType::shared;
  return static_cast<protocol::SubscriptionType>(type);
}
inline protocol::SubscriptionMode wire_mode(SubscriptionType type, SubscriptionMode mode) {
  if (type == SubscriptionType::kQueue) return protocol::SubscriptionMode::nonresilient;
  return static_cast<protocol::SubscriptionMode>(mode);
}
template <typename Body>  // SubscriptionInfo or SubscribeReply
SubscriptionType type_in(const Body& body) {
  return body.queue() ? SubscriptionType::kQueue : static_cast<SubscriptionType>(body.type());
}

}  // namespace andyx::client
