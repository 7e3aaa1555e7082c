#include "server/broker/subscription/subscribed_log.h"

#include <cassert>

#include "server/broker/subscription/partition_outputs.h"

namespace andyx::server {

SubscribedLog::SubscribedLog(LoopSubscriptions& shared, std::shared_ptr<const Topic> topic,
                             const PartitionRecord& record, PartitionCore core)
    : PartitionLog(shared.logs, std::move(topic), record, std::move(core)),
      loop_subscriptions_(shared) {}

SubscribedLog::~SubscribedLog() = default;

PartitionOutputs& SubscribedLog::outputs() {
  assert(serving_);
  if (!outputs_) outputs_ = std::make_unique<PartitionOutputs>(*this);
  return *outputs_;
}

void measure_subscription_lag(SubscribedLog& partition, SubscriptionId subscription,
                              LagFound found) {
  auto report = [&partition, subscription, found = std::move(found)]() mutable {
    Subscription* const served = partition.subscriptions().find(subscription);
    if (served == nullptr) return;
    const SubscriptionCore& core = served->core();
    const std::uint64_t lag = core.stats().lag;
    const std::uint64_t hidden = partition.reader().hidden().count(
        [&core](Offset offset) { return core.next_unanswered(offset); });
    found(lag - std::min(lag, hidden));
  };
  Subscription* const served = partition.subscriptions().find(subscription);
  if (served == nullptr || !partition.reader().has_transactions() ||
      served->core().stats().lag == 0)
    return report();
  scan_hidden(partition, served->core().oldest_unanswered(), std::move(report));
}

}  // namespace andyx::server
