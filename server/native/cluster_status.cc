// What an operator asks about the cluster.
#include "server/api/cluster_overview.h"
#include "server/api/own_problems.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/session/session.h"
#include "server/encoding/descriptions.h"
#include "server/encoding/tenant_status.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

template <typename Described>
void send_status(const Described& view, Reply reply) {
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
  const bool is_whole = shows_node_details(admitted.session());
  look_at_cluster(
      std::move(admitted),
      [owed, is_whole](const NodeFrame& status) {
        const auto* const body = status.frame->body_as_ClusterStatusReply();
        if (is_whole || body == nullptr)
          return owed->send(renumbered(status, owed->correlation_id()));
        send_status(ForTenant<protocol::ClusterStatusReply>{*body}, std::move(*owed));
      },
      [owed, is_whole](const ClusterOverview& view) {
        if (is_whole) return send_status(view, std::move(*owed));
        send_status(ForTenant<ClusterOverview>{view}, std::move(*owed));
      });
}

void handle(Admitted<Action::kSafeToStop> admitted, const protocol::SafeToStop& body, Reply reply) {
  advise_stop(std::move(admitted), body.node_id(), then<SafeToStop>(std::move(reply), send_advice));
}

}  // namespace andyx::server
