// A subscription whose consumers join, leave, pause and crash.
#pragma once

#include <deque>

#include "tests/sim/cluster/native/deliveries.h"

namespace andyx::simulation::native {

// It must never be destroyed.
class Subscription {
 public:
  // Creates the subscription at the start of the topic, and starts its consumers.
  Subscription(Topic& topic, client::Admin& admin, SubscriptionPlan plan);

  const Deliveries& deliveries(std::uint32_t partition) const { return partitions_[partition]; }
  // Waits until everything is delivered, and stops the consumers. The topic must have finished.
  void finish(client::Client& client);

 private:
  using Views = std::vector<Deliveries::View>;  // by partition

  void consume(client::Client& client, Rng& rng);
  void process(client::Consumer& consumer, client::MessageBatch& batch, Views& views, Rng& rng);
  client::AnswerKind choose_response(const SentMessage& message, Rng& rng) const;
  void flushed(const Status& status, Views& views);
  // Returns an empty string if every message is done.
  std::string describe_backlog(client::Admin admin);

  Topic& topic_;
  SubscriptionPlan plan_;
  std::deque<Deliveries> partitions_;
  ClientGroup consumers_;
};

}  // namespace andyx::simulation::native
