// A node that starts asks to be taken in. Any node may be asked: its controller passes the
// registration on to where the metadata is led.
#include "server/api/cluster_requests.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/session/session.h"
#include "server/cluster/introductions.h"
#include "server/cluster/membership.h"
#include "server/core/metadata/lineage.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

Result<NodeSpec> spec_of(const Session& session, const protocol::NodeJoin& body) {
  if (body.node_id() != session.node_id() || body.incarnation() != session.node_incarnation()) {
    return fail(ErrorCode::kBadArgument, "node " + std::to_string(session.node_id()) +
                                             " cannot send a join request on behalf of node " +
                                             std::to_string(body.node_id()));
  }
  const auto disk_id = Uuid::parse(body.disk_id()->string_view());
  if (!disk_id)
    return fail(ErrorCode::kBadArgument, "'" + body.disk_id()->str() + "' is not a valid disk id");
  if (body.starts() != nullptr && body.starts()->size() > kMaxStarts)
    return fail(ErrorCode::kBadArgument, "the join request lists too many earlier starts");
  std::vector<std::uint64_t> starts;
  if (body.starts() != nullptr) starts.assign(body.starts()->begin(), body.starts()->end());
  return NodeSpec{.node_id = body.node_id(),
                  .disk_id = *disk_id,
                  .incarnation = body.incarnation(),
                  .host = body.host()->str(),
                  .port = body.port(),
                  .peer_port = body.peer_port(),
                  .roles = body.roles(),
                  .intact = body.intact(),
                  .peer_life = body.peer_life(),
                  .feature_level = static_cast<FeatureLevel>(body.feature_level()),
                  .zone = body.zone() == nullptr ? "" : body.zone()->str(),
                  .starts = std::move(starts),
                  .empty = body.empty(),
                  .new_peer = body.new_peer(),
                  .cold_start_us = body.cold_start_us()};
}

void welcome(const Image& image, NodeId id, Reply reply) {
  reply.body(protocol::Body::NodeJoinReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    std::vector<flatbuffers::Offset<protocol::JoinPeer>> peers;
    for (const KnownNode& node : other_nodes(image, id)) {
      peers.push_back(protocol::CreateJoinPeer(builder, node.node,
                                               builder.CreateString(node.address.host),
                                               node.address.port, node.peer_port, node.peer_life));
    }
    const auto cluster = builder.CreateString(image.cluster_id.text());
    const auto others = builder.CreateVector(peers);
    const auto joined = image.find_node(id);
    return protocol::CreateNodeJoinReply(builder, cluster, image.position, others, image.group,
                                         joined ? joined->peer_life : 0);
  });
}

}  // namespace

void handle(FromNode admitted, const protocol::NodeProbe& body, Reply reply) {
  Introductions* const introductions = admitted.loop().node().introductions;
  if (introductions == nullptr)
    return reply.error({ErrorCode::kShuttingDown, "the node is shutting down"});
  const auto answer = introductions->answer({body.probe()->data(), body.probe()->size()});
  if (!answer) return reply.error(answer.error());
  reply.body(protocol::Body::NodeProbeReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    return protocol::CreateNodeProbeReply(builder, builder.CreateVector(*answer));
  });
}

void handle(FromNode admitted, const protocol::NodeJoin& body, Reply reply) {
  auto spec = spec_of(admitted.session(), body);
  if (!spec) return reply.error(spec.error());
  const NodeId id = spec->node_id;
  Introductions* const introductions = admitted.loop().node().introductions;
  if (spec->new_peer && introductions != nullptr) introductions->note_lost_store(id);
  take_in(std::move(admitted), std::move(*spec),
          body.cluster_id() == nullptr ? "" : body.cluster_id()->str(),
          then<std::shared_ptr<const Image>>(
              std::move(reply), [id](const std::shared_ptr<const Image>& image, Reply owed) {
                welcome(*image, id, std::move(owed));
              }));
}

}  // namespace andyx::server
