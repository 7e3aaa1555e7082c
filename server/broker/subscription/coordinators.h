// The coordinators of the subscriptions on one loop.
//
// Thread: its loop. Owned by BrokerLoop.
#pragma once

#include <unordered_map>
#include <unordered_set>

#include "server/broker/subscription/coordinator.h"

namespace andyx::server {

class Coordinators {
 public:
  explicit Coordinators(CoreLoop& loop) : loop_(loop) {}

  // The one place that knows who is attached to a subscription; on its coordinator's loop only.
  // As this loop's image has it: kUnknownSubscription where it was deleted, kNotMain with the node
  // where another one coordinates it.
  Result<Coordinator*> of(TopicId topic, const SubscriptionRecord& subscription);
  Coordinator* find(SubscriptionId subscription);
  // Its topic has grown, and not everybody was ready: looked at again at the next short tick.
  void grow_later(SubscriptionId subscription) { growing_.insert(subscription); }

  void short_tick();
  void topic_changed(TopicId topic, const Topic* present);  // null: it was deleted
  void main_lost(const Topic& topic, std::uint32_t partition, const Error& reason);
  void detach_all(const Topic& topic, const Error& reason);
  void release() { coordinators_.clear(); }

 private:
  std::optional<Error> end_of(const Coordinator& coordinator, const Topic* present) const;

  CoreLoop& loop_;
  std::unordered_map<SubscriptionId, std::unique_ptr<Coordinator>> coordinators_;
  std::unordered_set<SubscriptionId> growing_;
};

}  // namespace andyx::server
