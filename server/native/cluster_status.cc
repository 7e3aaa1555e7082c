// What an operator asks about the cluster.
#include "server/api/cluster_overview.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/session/session.h"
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

}  // namespace

void handle(Admitted<Action::kClusterStatus> admitted, const protocol::ClusterStatus&,
            Reply reply) {
  const auto owed = std::make_shared<Reply>(std::move(reply));
  look_at_cluster(
      std::move(admitted),
      [owed](const NodeFrame& status) { owed->send(renumbered(status, owed->correlation_id())); },
      [owed](const ClusterOverview& view) { send_status(view, std::move(*owed)); });
}

void handle(Admitted<Action::kSafeToStop> admitted, const protocol::SafeToStop& body, Reply reply) {
  advise_stop(std::move(admitted), body.node_id(), then<SafeToStop>(std::move(reply), send_advice));
}

}  // namespace andyx::server
