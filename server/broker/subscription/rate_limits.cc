#include "server/broker/subscription/rate_limits.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "server/base/log.h"
#include "server/broker/calls/ask.h"
#include "server/broker/loop/mains.h"
#include "server/broker/subscription/subscribed_log.h"

namespace andyx::server {

std::unexpected<Error> unknown_rate_partition() {
  return fail(ErrorCode::kUnknownPartition, "this node does not know the coordinating partition");
}

TimeUs RateLimits::now_us() const { return static_cast<TimeUs>(loop_.net_loop().now_ms()) * 1'000; }

void RateLimits::every_second() {
  constexpr TimeUs kForgetAfterUs = 60'000'000;
  const TimeUs present_us = now_us();
  std::erase_if(limits_, [present_us](const auto& entry) {
    const Limit& limit = entry.second;
    return !limit.pending && present_us - limit.used_us > kForgetAfterUs;
  });
}

// ---- Waiting for grants ----

std::uint64_t RateLimits::available(TopicId topic, const SubscriptionRecord& record) {
  Limit& limit = limits_[record.id];
  limit.used_us = now_us();
  if (limit.line.limit() != record.delivery.max_rate) {
    limit.line.set_limit(record.delivery.max_rate);
    limit.request = {topic, record.coordinator, record.id, record.delivery.max_rate};
    request_grant(limit);  // A reservation under the previous limit may be far ahead.
  }
  return limit.line.available(limit.used_us);
}

std::size_t RateLimits::join(SubscriptionId id, PartitionId partition, bool at_front) {
  Limit& limit = limits_.at(id);
  if (!limit.pending) request_grant(limit);
  return limit.line.join(partition, at_front);
}

void RateLimits::leave(SubscriptionId id, PartitionId partition) {
  if (const auto found = limits_.find(id); found != limits_.end())
    found->second.line.leave(partition);
}

bool RateLimits::is_reduced(SubscriptionId id) const {
  const auto found = limits_.find(id);
  return found != limits_.end() && found->second.is_reduced;
}

void RateLimits::request_grant(Limit& limit) {
  limit.pending = std::make_shared<bool>();
  const PartitionRecord* record =
      loop_.image().find_partition(limit.request.topic, limit.request.coordinator);
  const NodeId node =
      limit.line.granter(record == nullptr ? 0 : record->main, loop_.node_id(), now_us());
  limit.request.span_us = limit.line.next_span_us(now_us());
  ask_node(
      loop_, kRateCall, node, limit.request,
      [this, &limit, node, same = std::weak_ptr(limit.pending)](const Result<RateGrant>& grant) {
        if (!same.expired()) receive(limit, node, grant);
      });
}

void RateLimits::receive(Limit& limit, NodeId node, const Result<RateGrant>& grant) {
  if (!grant) {
    if (node != loop_.node_id()) {
      limit.line.failed(node, now_us());
      if (!std::exchange(limit.is_reduced, true))
        log::warn("limiting a subscription to this node's share of its rate",
                  {{"topic_id", limit.request.topic},
                   {"subscription_id", limit.request.subscription},
                   {"error", grant.error().message}});
    }
    return give_turns_later(limit, {});
  }
  limit.is_reduced = grant->is_reduced;
  if (grant->wait_us > 0) return give_turns_later(limit, *grant);
  limit.line.add(*grant, now_us());
  give_turns(limit);
}

void RateLimits::give_turns_later(Limit& limit, const RateGrant& grant) {
  const auto at_ms = static_cast<std::uint64_t>((now_us() + grant.wait_us) / 1'000 + 1);
  loop_.deadlines().add(at_ms, limit.pending, [this, &limit, grant] {
    if (grant.messages > 0) limit.line.add(grant, now_us());
    give_turns(limit);
  });
}

// The first partition gets all that it can use, so the number of slices does not grow with the
// number of partitions.
void RateLimits::give_turns(Limit& limit) {
  const std::weak_ptr same(limit.pending);
  while (const auto id = limit.line.next(now_us())) {
    Subscription* const subscription = replicas_.find_served(*id, limit.request.subscription);
    if (subscription != nullptr && !subscription->take_rate_turn()) break;
  }
  if (same.expired()) return;  // The limit has changed, and its request is in flight.
  if (limit.line.is_empty())
    limit.pending.reset();
  else if (limit.line.available(now_us()) > 0)
    give_turns_later(limit, {});
  else
    request_grant(limit);
}

// ---- Granting ----

Result<RateGrant> RateLimits::serve(const RateRequest& request) {
  const auto topic = loop_.image().find_topic(request.topic);
  if (!topic || request.coordinator >= topic->partitions().size()) return unknown_rate_partition();
  const NodeId coordinator = topic->partitions()[request.coordinator].main;
  Limit& limit = limits_[request.subscription];
  limit.used_us = now_us();
  if (request.borrower != 0) {
    if (request.borrower == coordinator && limit.granter.lend(now_us())) return RateGrant{};
    return fail(ErrorCode::kOverloaded, "this node's share of the rate limit is not available");
  }
  const bool coordinates = coordinator == loop_.node_id();
  if (limit.granter.needs_round(now_us()))
    borrow_shares(limit.granter, *topic, request, coordinates);
  return limit.granter.grant(request.limit, request.span_us, coordinates, now_us());
}

// Only counts the mains, unless this node `coordinates`.
void RateLimits::borrow_shares(RateGranter& granter, const Topic& topic, RateRequest request,
                               bool coordinates) {
  std::vector<NodeId> others;
  for (const MainShare& share : shares_of_mains(topic)) {
    if (share.node != 0 && share.node != loop_.node_id()) others.push_back(share.node);
  }
  granter.begin_round(others.size() + 1, now_us());
  if (!coordinates || others.empty()) return granter.end_round(0);
  request.borrower = loop_.node_id();
  struct Round {
    std::size_t unfinished = 0, missing = 0;
  };
  const auto round = std::make_shared<Round>(Round{others.size()});
  for (const NodeId node : others) {
    ask_node(loop_, kRateCall, node, request,
             [this, round, id = request.subscription](const Result<RateGrant>& loan) {
               round->missing += loan ? 0 : 1;
               const auto found = limits_.find(id);
               if (--round->unfinished == 0 && found != limits_.end())
                 found->second.granter.end_round(round->missing);
             });
  }
}

}  // namespace andyx::server
