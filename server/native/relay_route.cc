#include "server/native/relay_route.h"

#include <vector>

namespace andyx::server {
using Kind = RelayRoute::Kind;

RelayRoute route_to_main(const Image& image, TopicId topic, std::uint32_t partition) {
  const PartitionRecord* record = image.find_partition(topic, partition);
  // What the image does not know, a broker refuses in its own words.
  if (record == nullptr) return {.kind = Kind::kAny};
  return {.kind = Kind::kNode, .node = record->main};
}

namespace {

RelayRoute to_coordinator(const Image& image, const Topic* topic,
                          const SubscriptionRecord* subscription) {
  if (topic == nullptr || subscription == nullptr) return {.kind = Kind::kAny};
  return route_to_main(image, topic->id, subscription->coordinator);
}

std::shared_ptr<const Topic> topic_named(const Image& image, const flatbuffers::String* name) {
  if (name == nullptr) return nullptr;
  return image.topic_named(name->string_view()).value_or(nullptr);
}

}  // namespace

RelayRoute route_to_any(const Image&, const protocol::Frame&) { return {.kind = Kind::kAny}; }
RelayRoute route_to_all(const Image&, const protocol::Frame&) { return {.kind = Kind::kAll}; }

RelayRoute route_subscribe(const Image& image, const protocol::Frame& root) {
  const auto& body = *root.body_as_Subscribe();
  const auto topic = topic_named(image, body.topic());
  if (!topic) return {.kind = Kind::kAny};
  const auto record = topic->subscriptions.find(body.subscription()->string_view());
  return to_coordinator(image, topic.get(), record.get());
}

RelayRoute route_unsubscribe(const Image& image, const protocol::Frame& root) {
  const auto& body = *root.body_as_Unsubscribe();
  const auto topic = image.find_topic(body.topic_id());
  if (!topic) return {.kind = Kind::kAny};
  for (const SubscriptionRecord& record : topic->subscriptions) {
    if (record.id == body.subscription_id()) return to_coordinator(image, topic.get(), &record);
  }
  return {.kind = Kind::kAny};
}

// Named producers have their place at the main of their topic's first partition.
RelayRoute route_producer_open(const Image& image, const protocol::Frame& root) {
  const auto& body = *root.body_as_ProducerOpen();
  if (body.name() == nullptr || body.name()->size() == 0) return {.kind = Kind::kAny};
  const auto topic = topic_named(image, body.topic());
  return topic ? route_to_main(image, topic->id, 0) : RelayRoute{.kind = Kind::kAny};
}

RelayRoute route_stream_open(const Image& image, const protocol::Frame& root) {
  const auto& body = *root.body_as_StreamOpen();
  auto route = route_to_main(image, body.topic_id(), body.partition());
  route.stream = body.stream();
  route.opens_stream = !body.leave();
  return route;
}

NodeId relay_broker(const Image& image, NodeId self, std::uint64_t choice) {
  std::vector<NodeId> brokers;
  for (const NodeRecord& node : image.nodes) {
    if (!node.alive || (node.roles & kBrokerRole) == 0) continue;
    if (node.id == self) return self;
    brokers.push_back(node.id);
  }
  if (brokers.empty()) return image.find_node(self) ? self : 0;
  return brokers[choice % brokers.size()];
}

}  // namespace andyx::server
