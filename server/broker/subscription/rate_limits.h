// The rate limits of the subscriptions on one loop: the shell around RateLine and RateGranter. For
// each subscription, at most one request or timer is pending, and only after a partition has begun
// to wait. A node's granter is on the loop that would own the coordinating partition there.
//
// Thread: the loop's. Owned by BrokerLoop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <unordered_map>

#include "server/broker/calls/call_type.h"
#include "server/core/subscription/rate_limit.h"

namespace andyx::server {

class SubscribedLogs;
struct SubscriptionRecord;
struct Topic;

// The members are fields of a call between nodes, so add new ones at the end.
struct RateRequest {
  TopicId topic = 0;
  std::uint32_t coordinator = 0;  // the index of the coordinating partition
  SubscriptionId subscription = 0;
  std::uint32_t limit = 0;
  TimeUs span_us = 0;
  NodeId borrower = 0;  // if not 0, this node asks for a loan of the share instead of a grant
};

extern const CallType<RateRequest, RateGrant> kRateCall;
std::unexpected<Error> unknown_rate_partition();

class RateLimits {
 public:
  RateLimits(CoreLoop& loop, SubscribedLogs& replicas) : loop_(loop), replicas_(replicas) {}

  // Returns the number of messages that a subscription with a rate limit may deliver now.
  std::uint64_t available(TopicId topic, const SubscriptionRecord& record);
  // These two follow available(). join() behaves as in RateLine, and leads to a call of
  // Subscription::take_rate_turn() in a later turn of the loop.
  void spend(SubscriptionId id, std::uint64_t messages) { limits_.at(id).line.spend(messages); }
  std::size_t join(SubscriptionId id, PartitionId partition, bool at_front);
  void leave(SubscriptionId id, PartitionId partition);
  // Returns true if the last grant was based on only a part of the limit.
  bool is_reduced(SubscriptionId id) const;

  // Serves kRateCall on the granter's loop. Returns kOverloaded if it rejects a loan.
  Result<RateGrant> serve(const RateRequest& request);
  // Forgets the subscriptions that have not used their limit for a minute.
  void every_second();

 private:
  struct Limit {
    RateRequest request;
    RateLine line;
    RateGranter granter;
    std::shared_ptr<bool> pending;  // the request or timer; resetting it cancels that
    TimeUs used_us = 0;
    bool is_reduced = false;
  };

  TimeUs now_us() const;
  void request_grant(Limit& limit);
  void receive(Limit& limit, NodeId node, const Result<RateGrant>& grant);
  void give_turns(Limit& limit);
  void give_turns_later(Limit& limit, const RateGrant& grant);
  void borrow_shares(RateGranter& granter, const Topic& topic, RateRequest request,
                     bool coordinates);

  CoreLoop& loop_;
  SubscribedLogs& replicas_;
  std::unordered_map<SubscriptionId, Limit> limits_;  // see every_second()
};

}  // namespace andyx::server
