// DescribeCluster, and what it has in common with Metadata.
#include "server/kafka/admin/cluster.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "server/api/admission.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/kafka/admin/handlers.h"
#include "server/kafka/admin/outcome.h"
#include "server/kafka/broker_departures.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {
namespace {

constexpr std::uint64_t kAnnouncedWithinMs = 5'000;
constexpr std::int8_t kBrokerEndpoint = 1, kControllerEndpoint = 2;

std::int32_t operation_bit(AclOperation operation) { return 1 << std::to_underlying(operation); }

std::int32_t permitted_operations(Session& session, const Place& place,
                                  std::initializer_list<Permission> candidates) {
  std::int32_t bits = 0;
  for (const Permission permission : candidates) {
    if (session.access().permits(session, permission, place))
      bits |= operation_bit(permission.operation);
  }
  return bits;
}

bool is_announced(const CoreLoop& loop) {
  const auto self = loop.image().find_node(loop.node().config.node_id);
  return self && ((self->roles & kBrokerRole) == 0 || !self->kafka_listeners.empty());
}

void await_announcement(const ExchangePtr& exchange, std::uint64_t until_ms,
                        std::move_only_function<void()> then) {
  CoreLoop& loop = exchange->loop();
  if (exchange->session() == nullptr) return;
  if (is_announced(loop)) return then();
  loop.when_image(loop.image().position + 1, until_ms,
                  [exchange, until_ms, then = std::move(then)](bool changed) mutable {
                    if (changed) return await_announcement(exchange, until_ms, std::move(then));
                    exchange->close({ErrorCode::kNoController,
                                     "this node's Kafka listeners are not in the metadata yet"});
                  });
}

AdminResult<> fill_cluster(Exchange& exchange, const wire::DescribeClusterRequest& request,
                           wire::DescribeClusterResponse& response) {
  if (request.endpoint_type != kBrokerEndpoint) {
    return admin_error(request.endpoint_type == kControllerEndpoint
                           ? wire::ErrorCode::kMismatchedEndpointType
                           : wire::ErrorCode::kUnsupportedEndpointType,
                       "Andy X has only broker endpoints; use bootstrap.servers");
  }
  Session& session = *exchange.session();
  const auto admitted = admit<Action::kFindTopics>(session, {.bytes = exchange.request_bytes()});
  if (!admitted) return admin_error(admitted.error(), wire::ErrorCode::kClusterAuthorizationFailed);

  const Image& image = session.image();
  const std::vector<ListedBroker> brokers = listed_brokers(exchange);
  response.cluster_id = cluster_id_text(image);
  response.controller_id = listed_controller(exchange, brokers);
  for (const ListedBroker& broker : brokers) {
    response.brokers.push_back(
        {.broker_id = broker.id, .host = broker.host, .port = broker.port, .rack = broker.rack});
  }
  for (const NodeRecord& node : image.nodes) {
    const auto last_known =
        std::ranges::find(node.kafka_listeners, exchange.listener(), &KafkaListener::name);
    if (!request.include_fenced_brokers || last_known == node.kafka_listeners.end() ||
        (node.alive && !exchange.departures().is_fenced(node.id)))
      continue;
    response.brokers.push_back({.broker_id = static_cast<std::int32_t>(node.id),
                                .host = last_known->host,
                                .port = last_known->port,
                                .is_fenced = true});
  }
  if (request.include_cluster_authorized_operations)
    response.cluster_authorized_operations = cluster_operations(session, exchange.name_space());
  return {};
}

bool shows_offsets_topic(const Exchange& exchange) {
  Session& session = *exchange.session();
  return session.access().permits(
      session, Right::kDescribe,
      Place::of_topic(session.image(), topic_path(exchange.name_space(), kOffsetsTopicName)));
}

}  // namespace

std::vector<ListedBroker> listed_brokers(const Exchange& exchange) {
  const Image& image = exchange.loop().image();
  const BrokerDepartures& departures = exchange.departures();
  std::vector<ListedBroker> brokers;
  for (const NodeRecord& node : image.nodes) {
    const KafkaListener* listener = find_listener(image, node.id, exchange.listener());
    if (listener == nullptr || (node.roles & kBrokerRole) == 0 || departures.is_fenced(node.id))
      continue;
    brokers.push_back({static_cast<std::int32_t>(node.id), listener->host, listener->port, {}});
    if (!node.zone.empty()) brokers.back().rack = node.zone;
  }
  return brokers;
}

std::int32_t listed_controller(const Exchange& exchange, const std::vector<ListedBroker>& brokers) {
  const Node& node = exchange.loop().node();
  for (const NodeId candidate : {node.controller->leader(), node.config.node_id}) {
    const auto id = static_cast<std::int32_t>(candidate);
    if (std::ranges::binary_search(brokers, id, {}, &ListedBroker::id)) return id;
  }
  return brokers.empty() ? -1 : brokers.front().id;
}

void when_announced(const ExchangePtr& exchange, std::move_only_function<void()> then) {
  await_announcement(exchange, exchange->loop().net_loop().now_ms() + kAnnouncedWithinMs,
                     std::move(then));
}

std::shared_ptr<const Topic> listed_offsets_topic(const Exchange& exchange) {
  const Image& image = exchange.loop().image();
  return is_offsets_topic(image, exchange.name_space(), kOffsetsTopicName) &&
                 shows_offsets_topic(exchange)
             ? image.group_topic()
             : nullptr;
}

std::int32_t cluster_operations(Session& session, const std::string& name_space) {
  using enum AclOperation;
  const bool describes = session.access().shows_brokers(session, name_space, kDescribeConfigs);
  return (describes ? operation_bit(kDescribeConfigs) : 0) | operation_bit(kIdempotentWrite) |
         permitted_operations(session, Place::of_namespace(name_space),
                              {{Right::kAdminister, kCreate},
                               permission_for(Action::kAclCreate),
                               permission_for(Action::kAclList)}) |
         permitted_operations(
             session, Place::cluster(),
             {{Right::kOperate, kClusterAction}, {Right::kOperate, kAlterConfigs}});
}

std::int32_t topic_operations(Session& session, std::shared_ptr<const Topic> topic) {
  using enum AclOperation;
  if (topic->internal())
    return operation_bit(kRead) | operation_bit(kDescribe) | operation_bit(kDescribeConfigs);
  return permitted_operations(
      session, Place::of(std::move(topic)),
      {Right::kConsume, Right::kProduce, Right::kDescribe, permission_for(Action::kTopicCreate),
       permission_for(Action::kTopicDelete), permission_for(Action::kTopicAlter),
       permission_for(Action::kSettingsShow), permission_for(Action::kSettingsSet)});
}

void describe_cluster(ExchangePtr exchange, wire::DescribeClusterRequest request) {
  when_announced(exchange, [exchange, request] {
    wire::DescribeClusterResponse response;
    report_outcome(response, fill_cluster(*exchange, request, response));
    exchange->respond(response);
  });
}

}  // namespace andyx::server::kafka
