// DescribeQuorum: the controller, and how far each node has applied the metadata. If that is in a
// database, the nodes that can become the controller are shown as the voters.
#include <map>

#include "frame_generated.h"
#include "server/api/cluster_overview.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/kafka/admin/handlers.h"
#include "server/kafka/admin/outcome.h"
#include "server/kafka/names.h"

namespace andyx::server::kafka {
namespace {

constexpr std::string_view kQuorumTopic = "__cluster_metadata";

struct QuorumState {
  NodeId controller = 0;
  ControllerEpoch epoch = 0;
  Position version = 0;
  std::vector<NodeId> voters{};
  std::map<NodeId, Position> applied{};
};

QuorumState quorum_of(const ClusterOverview& view) {
  QuorumState state{view.facts.silence.empty() ? view.facts.controller : 0, view.epoch,
                    view.image->position, view.members.voters};
  for (const auto& [node, report] : view.facts.reports) state.applied[node] = report.version;
  return state;
}

QuorumState quorum_of(const protocol::ClusterStatusReply* reply) {
  if (reply == nullptr || reply->nodes() == nullptr) return {};
  QuorumState state{reply->controller(), reply->controller_epoch(), reply->version()};
  for (const protocol::ClusterNode* node : *reply->nodes()) {
    if (node->voter()) state.voters.push_back(node->node_id());
    state.applied[node->node_id()] = node->version();
  }
  return state;
}

void respond_with_quorum(Exchange& exchange, QuorumState state) {
  wire::DescribeQuorumResponse response;
  response.topics.push_back({.topic_name = std::string(kQuorumTopic)});
  auto& out = response.topics.back().partitions.emplace_back();
  if (state.controller == 0) {
    out.error_code = wire::ErrorCode::kLeaderNotAvailable;
    out.error_message = "the cluster has no controller that responds";
    return exchange.respond(response);
  }
  out.leader_id = static_cast<std::int32_t>(state.controller);
  out.leader_epoch = static_cast<std::int32_t>(state.epoch & INT32_MAX);
  out.high_watermark = static_cast<std::int64_t>(state.version);
  state.applied[state.controller] = state.version;
  const std::int64_t now_ms = net::wall_time_us() / 1'000;
  const Image& image = exchange.loop().image();
  for (const NodeRecord& node : image.nodes) {
    const bool is_voter =
        state.voters.empty() ? (node.roles & kMetadataRole) != 0 : holds(state.voters, node.id);
    const Position applied = node.alive ? state.applied[node.id] : 0;
    const auto id = static_cast<std::int32_t>(node.id);
    (is_voter ? out.current_voters : out.observers)
        .push_back({.replica_id = id,
                    .log_end_offset = applied == 0 ? -1 : static_cast<std::int64_t>(applied),
                    .last_fetch_timestamp = node.alive ? now_ms : -1,
                    .last_caught_up_timestamp = applied >= state.version ? now_ms : -1});
    if (!is_voter) continue;
    response.nodes.push_back({.node_id = id});
    // Java clients require a name in capitals.
    if (const KafkaListener* listener = find_listener(image, node.id, exchange.listener()))
      response.nodes.back().listeners.push_back({"CONTROLLER", listener->host, listener->port});
  }
  exchange.respond(response);
}

}  // namespace

void describe_quorum(const ExchangePtr& exchange, const wire::DescribeQuorumRequest& request) {
  Session& session = *exchange->session();
  auto admitted = admit<Action::kClusterStatus>(session);
  wire::DescribeQuorumResponse rejection;
  report_outcome(rejection, cluster_outcome(admitted));
  if (!session.access().shows_brokers(session, exchange->name_space(), AclOperation::kDescribe))
    rejection.error_code = wire::ErrorCode::kClusterAuthorizationFailed;
  else if (request.topics.size() != 1 || request.topics.front().topic_name != kQuorumTopic)
    rejection.error_code = wire::ErrorCode::kUnknownTopicOrPartition;
  if (rejection.error_code != wire::ErrorCode::kNone) return exchange->respond(rejection);
  look_at_cluster(
      std::move(*admitted),
      [exchange](const NodeFrame& reply) {
        respond_with_quorum(*exchange, quorum_of(reply.frame->body_as_ClusterStatusReply()));
      },
      [exchange](const ClusterOverview& view) { respond_with_quorum(*exchange, quorum_of(view)); });
}

}  // namespace andyx::server::kafka
