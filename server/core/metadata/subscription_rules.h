// Which properties a subscription gets from a request, and which consumers it accepts. Pure; usable
// from any thread.
#pragma once

#include <string>

#include "server/core/metadata/command.h"

namespace andyx::server {

// The settings of the type `queue`, unless a request specifies others.
inline const DeliveryPolicy queue_preset{.queue = true,
                                         .ack_timeout_ms = 60'000,
                                         .backoff_ms = 1'000,
                                         .max_backoff_ms = 60'000,
                                         .max_deliveries = 10};

// Returns `policy` with the specified settings replaced, or kBadArgument if one is out of range.
Result<DeliveryPolicy> changed_policy(DeliveryPolicy policy, const DeliveryChange& change);

// Returns the policy of a new subscription, if it is valid.
Result<DeliveryPolicy> requested_policy(bool queue, const DeliveryChange& change);

// Returns true if a consumer that sends `proposal` can attach to the existing subscription.
bool accepts(const SubscriptionRecord& existing, const SubscriptionProposal& proposal);

// Returns true if the two have the same type, mode and key ordering.
bool is_same_type(const SubscriptionRecord& a, const SubscriptionRecord& b);

// Returns the command that applies `alteration`. A subscription that becomes a queue gets the
// preset's value for each setting that is off and is not specified.
Result<AlterSubscriptionCommand> alter_command(TopicId topic, const SubscriptionRecord& existing,
                                               const SubscriptionAlteration& alteration);

// Returns the name of the type as users know it, which is `queue` for a queue.
std::string_view type_name(const SubscriptionRecord& subscription);

}  // namespace andyx::server
