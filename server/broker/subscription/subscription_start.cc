#include "server/broker/subscription/subscription_start.h"

#include "frame_generated.h"
#include "server/broker/calls/ask_mains.h"
#include "server/broker/loop/across_loops.h"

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

}  // namespace andyx::server
