// The producer id of batches that the server appends when it redrives dead letters. It names the
// only subscription that receives the batch, so the others can pass it without reading its records.
// Such batches have no sequence and are not deduplicated. Values; usable from any thread.
#pragma once

#include "protocol/base/ids.h"

namespace andyx::server {

inline constexpr ProducerId kRedriveProducers = ProducerId{3} << 62;

// `only` is 0 if all subscriptions receive the batch.
constexpr ProducerId redrive_producer(SubscriptionId only) { return kRedriveProducers | only; }

constexpr bool is_idempotent_producer(ProducerId id) { return id != 0 && id < kRedriveProducers; }

// Returns true if batches of this producer are meant only for another subscription.
constexpr bool is_for_other_subscription(ProducerId id, SubscriptionId subscription) {
  return id > kRedriveProducers && id != redrive_producer(subscription);
}

}  // namespace andyx::server
