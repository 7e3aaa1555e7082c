// Defines and serves the calls that subscriptions send to other partitions.
#include "protocol/base/try.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/calls/broker_calls.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/calls/shared_call.h"

namespace andyx::server {
namespace {

void await_starts(CoreLoop& here, TopicId topic, SubscriptionId subscription,
                  const std::vector<std::uint32_t>& partitions, StatusDone ready) {
  const auto known = here.image().find_topic(topic);
  if (!known)
    return ready(fail(ErrorCode::kUnknownTopic, "no topic has the id " + std::to_string(topic)));
  auto count = std::make_shared<std::atomic<std::size_t>>(0);
  auto all = join_outcomes(here, [count, wanted = partitions.size(),
                                  ready = std::move(ready)](const Status& outcome) mutable {
    if (!outcome) return ready(outcome);
    if (count->load() == wanted) return ready({});
    ready(fail(ErrorCode::kNotMain, "this node is not the main of all the requested partitions"));
  });
  auto wanted = std::make_shared<const std::vector<std::uint32_t>>(partitions);
  const auto visit = [wanted, subscription, count, all](Partition& partition, std::uint32_t index) {
    if (std::ranges::find(*wanted, index) == wanted->end()) return;
    if (subscription == 0) {
      // One that failed (a full disk) begins there when it is asked for again.
      for (const auto& [id, one] : partition.subscriptions()) one->when_ready([all](Status) {});
      ++*count;
      return;
    }
    partition.subscriptions().when_ready(subscription, [count, all](Status status) {
      all->note(status);
      if (status) ++*count;
    });
  };
  for_each_partition(here, known, visit, [all] {});
}

// The error is kNotMain unless this node is the main of all these partitions.
void ready_here(CoreLoop& here, const ReadyRequest& request, StatusDone done) {
  after_image(here, request.version,
              [&here, request, done = std::move(done)](const Status& known) mutable {
                ANDYX_TRY_DONE(done, known);
                await_starts(here, request.topic, request.subscription, request.partitions,
                             std::move(done));
              });
}

void revoke_partition(CoreLoop& here, TopicId topic, std::uint32_t partition,
                      SubscriptionId subscription, std::uint64_t epoch, StatusDone drained) {
  const PartitionRecord* record = here.image().find_partition(topic, partition);
  if (record == nullptr)
    return drained(fail(ErrorCode::kUnknownPartition, "the partition was deleted"));
  // What stands when the partition lets go of the work without having said anything.
  auto outcome = std::make_shared<Status>(
      fail(ErrorCode::kNotMain, "the partition was closed on this node during the request"));
  auto said = std::make_shared<OnLastRelease>(
      here, [outcome, drained = std::move(drained)]() mutable { drained(std::move(*outcome)); });
  CoreLoop& owner = here.node().loop_of(record->partition_id);
  owner.net_loop().post([&owner, topic, partition, subscription, epoch, outcome, said] {
    const PartitionRecord* now = owner.image().find_partition(topic, partition);
    if (now == nullptr) return;
    *outcome = check_main(*now, owner.node().config.node_id, "the consumer of the partition");
    if (!*outcome) return;
    auto* open = broker_of(owner).find_partition(now->partition_id);
    if (open == nullptr) {
      *outcome = fail(ErrorCode::kNotMain, "the partition is still being opened on this node");
    } else if (auto* found = open->subscriptions().find(subscription)) {
      *outcome =
          fail(ErrorCode::kNotMain, "the partition was closed on this node during the request");
      found->revoke(epoch, [outcome, said] { *outcome = Status{}; });
    }
  });
}

// Calls `drained` on `here` as Subscription::revoke says. The error is kNotMain if another node is
// the main of a partition, or has become it meanwhile.
void revoke_here(CoreLoop& here, const RevokeRequest& request, StatusDone drained) {
  const auto all = join_outcomes(here, std::move(drained));
  for (std::size_t i = 0; i < request.partitions.size(); ++i) {
    revoke_partition(here, request.topic, request.partitions[i], request.subscription,
                     request.epochs[i], [all](const Status& one) { all->note(one); });
  }
}

void serve_rate_request(CoreLoop& here, const RateRequest& request, Done<RateGrant> done) {
  if (request.limit == 0) return done(fail(ErrorCode::kBadArgument, "the rate limit is missing"));
  const PartitionRecord* record = here.image().find_partition(request.topic, request.coordinator);
  if (record == nullptr) return done(unknown_rate_partition());
  CoreLoop& owner = here.node().loop_of(record->partition_id);
  owner.run_or_post([&owner, request, respond = std::move(done)]() mutable {
    respond(broker_of(owner).rate_limits().serve(request));
  });
}

}  // namespace

constexpr CallType<ReadyRequest, void> kReadyCall{
    {.timeout_ms = kMainCallMs},
    ready_here,
    [](flatbuffers::FlatBufferBuilder& builder, const ReadyRequest& request) {
      return node_body(
          protocol::Body::SubscriptionReady,
          protocol::CreateSubscriptionReadyDirect(builder, request.topic, request.subscription,
                                                  &request.partitions, request.version));
    }};

constexpr CallType<RevokeRequest, void> kRevokeCall{
    {}, revoke_here, [](flatbuffers::FlatBufferBuilder& builder, const RevokeRequest& request) {
      return node_body(
          protocol::Body::SubscriptionRevoke,
          protocol::CreateSubscriptionRevokeDirect(builder, request.topic, request.subscription,
                                                   &request.partitions, &request.epochs));
    }};

constexpr CallType<RateRequest, RateGrant> kRateCall = shared_call<CallId::kRate>(
    {.timeout_ms = kRateCallTimeoutMs, .skips_offline = true, .yields = true}, serve_rate_request);

}  // namespace andyx::server
