// What an operator asks about the cluster.
#include "server/api/cluster_overview.h"
#include "server/broker/over_mains.h"
#include "server/broker/session.h"
#include "server/encoding/descriptions.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

void send_status(const ClusterOverview& view, Reply reply) {
  reply.body(protocol::Body::ClusterStatusReply,
             [&](flatbuffers::FlatBufferBuilder& builder) { return make_info(builder, view); });
}

void send_advice(const SafeToStop& advice, Reply reply) {
  reply.body(protocol::Body::SafeToStopReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    return protocol::CreateSafeToStopReplyDirect(builder, advice.safe, advice.why.c_str(),
                                                 advice.permanent);
  });
}

// What the controller's node says goes on to the asker as it is.
ToController to_controller(NodeLinks::Fill question, const std::shared_ptr<Reply>& owed) {
  return {.question = std::move(question), .answered = [owed](const NodeFrame& answer) {
            owed->send(renumbered(answer, owed->correlation_id()));
          }};
}

}  // namespace

void handle(Admitted<Action::kClusterStatus> admitted, const protocol::ClusterStatus&,
            Reply reply) {
  const auto question = [](flatbuffers::FlatBufferBuilder& builder) {
    return node_body(protocol::Body::ClusterStatus, protocol::CreateClusterStatus(builder));
  };
  const auto owed = std::make_shared<Reply>(std::move(reply));
  look_at_cluster(std::move(admitted), to_controller(question, owed),
                  [owed](const ClusterOverview& view) { send_status(view, std::move(*owed)); });
}

void handle(Admitted<Action::kSafeToStop> admitted, const protocol::SafeToStop& body, Reply reply) {
  const NodeId node = body.node_id();
  if (!admitted.image().find_node(node)) {
    return reply.error(
        {ErrorCode::kUnknownNode, "the cluster has no node " + std::to_string(node)});
  }
  const auto question = [node](flatbuffers::FlatBufferBuilder& builder) {
    return node_body(protocol::Body::SafeToStop, protocol::CreateSafeToStop(builder, node));
  };
  const auto owed = std::make_shared<Reply>(std::move(reply));
  advise_stop(std::move(admitted), node, to_controller(question, owed),
              [owed](const SafeToStop& advice) { send_advice(advice, std::move(*owed)); });
}

}  // namespace andyx::server
