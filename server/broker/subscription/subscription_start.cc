#include "server/broker/subscription/subscription_start.h"

#include <algorithm>

#include "frame_generated.h"
#include "protocol/base/try_done.h"
#include "server/broker/calls/ask_mains.h"
#include "server/broker/loop/join_outcomes.h"

namespace andyx::server {

Result<SubscriptionSpec> subscription_spec(std::string_view name, protocol::SubscriptionType type,
                                           protocol::SubscriptionMode mode,
                                           const protocol::Start* start, bool key_ordered) {
  if (auto checked = check_name(name, "subscription"); !checked)
    return std::unexpected(checked.error());
  if (type > protocol::SubscriptionType::MAX || mode > protocol::SubscriptionMode::MAX) {
    return fail(ErrorCode::kBadArgument, "the subscription type or mode is unknown",
                "Use the type unique, failover or shared, and the mode resilient or nonresilient.");
  }
  if (key_ordered && type != protocol::SubscriptionType::shared)
    return fail(ErrorCode::kBadArgument, "only a shared subscription or a queue can be key-ordered",
                "Use the type shared or queue, or turn key order off. The other types deliver each "
                "partition to one consumer at a time.");
  SubscriptionSpec spec{.name = std::string(name),
                        .type = type,
                        .mode = mode,
                        .start_kind = protocol::StartKind::earliest,
                        .key_ordered = key_ordered};
  if (start != nullptr) {
    if (start->kind() > protocol::StartKind::MAX)
      return fail(ErrorCode::kBadArgument, "the kind of start position is unknown",
                  "Start at earliest, latest, an offset or a time.");
    spec.start_kind = start->kind();
    spec.start_value = start->value();
  }
  return spec;
}

Result<std::shared_ptr<const SubscriptionRecord>> find_subscription(const Topic& topic,
                                                                    std::string_view name) {
  if (auto record = topic.subscriptions.find(name)) return record;
  return fail(ErrorCode::kUnknownSubscription,
              "topic " + topic.name.url() + " has no subscription named " + std::string(name));
}

CoreLoop& coordinator_loop(Node& node, const Topic& topic, const SubscriptionRecord& subscription) {
  return node.loop_of(topic.partitions()[subscription.coordinator].partition_id);
}

Status check_coordinator(const Image& image, NodeId self, TopicId topic,
                         const SubscriptionRecord& subscription) {
  const PartitionRecord* record = image.find_partition(topic, subscription.coordinator);
  if (record == nullptr) return fail(ErrorCode::kUnknownTopic, "the topic was deleted");
  return check_main(*record, self, "the coordinator of subscription " + subscription.name);
}

// ---- Its start ----

void when_started(CoreLoop& home, TopicName name, std::shared_ptr<const SubscriptionRecord> record,
                  StatusDone started) {
  after_all_loops(home.node(), home,
                  [&home, name = std::move(name), record, started = std::move(started)]() mutable {
                    auto topic = home.image().find_topic(name);
                    if (!topic)
                      return started(fail(ErrorCode::kUnknownTopic, name.url() + " was deleted"));
                    when_ready_on_mains(home, topic->id, record->id, 0,
                                        static_cast<std::uint32_t>(topic->partitions().size()),
                                        std::move(started));
                  });
}

void when_ready_on_mains(CoreLoop& home, TopicId topic, SubscriptionId subscription,
                         std::uint32_t from, std::uint32_t to, StatusDone ready) {
  ask_mains(home, kReadyCall, {.topic = topic, .from = from, .to = to},
            ReadyRequest{topic, subscription}, std::move(ready));
}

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

}  // namespace

void ready_here(CoreLoop& here, const ReadyRequest& request, StatusDone done) {
  after_image(here, request.version,
              [&here, request, done = std::move(done)](const Status& known) mutable {
                ANDYX_TRY_DONE(done, known);
                await_starts(here, request.topic, request.subscription, request.partitions,
                             std::move(done));
              });
}

// ---- Taking a partition back ----

namespace {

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
    auto* open = owner.find_partition(now->partition_id);
    if (open == nullptr) {
      *outcome = fail(ErrorCode::kNotMain, "the partition is still being opened on this node");
    } else if (auto* found = open->subscriptions().find(subscription)) {
      *outcome =
          fail(ErrorCode::kNotMain, "the partition was closed on this node during the request");
      found->revoke(epoch, [outcome, said] { *outcome = Status{}; });
    }
  });
}

}  // namespace

void revoke_here(CoreLoop& here, const RevokeRequest& request, StatusDone drained) {
  const auto all = join_outcomes(here, std::move(drained));
  for (std::size_t i = 0; i < request.partitions.size(); ++i) {
    revoke_partition(here, request.topic, request.partitions[i], request.subscription,
                     request.epochs[i], [all](const Status& one) { all->note(one); });
  }
}

}  // namespace andyx::server
