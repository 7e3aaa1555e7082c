// The hello of a connection, and its pings.
#include <algorithm>

#include "protocol/frame/abilities.h"
#include "protocol/frame/protocol_version.h"
#include "protocol/net/certified.h"
#include "server/broker/loop/core_loop.h"
#include "server/cluster/clock_watch.h"
#include "server/cluster/introductions.h"
#include "server/native/client_connection.h"
#include "server/native/handlers.h"
#include "server/native/version_check.h"

namespace andyx::server {
namespace {

std::string text_of(const flatbuffers::String* string) {
  return string == nullptr ? std::string() : string->str();
}

// A node that speaks here is the one that the image knows under its id, or one that is new. (A node
// of the same id with another disk is found out when it joins.)
Status check_node(const CoreLoop& here, NodeId self, std::uint64_t own_incarnation,
                  const protocol::Hello& body) {
  const std::string who = "node " + std::to_string(body.node_id());
  if (body.node_id() == self && body.incarnation() != own_incarnation) {
    return fail(ErrorCode::kNodeConflict,
                "the connecting node has the same id as this server (" + who + ")",
                "Give each server its own --node-id.");
  }
  const auto known = here.image().find_node(body.node_id());
  if (known == nullptr || known->incarnation <= body.incarnation()) return {};
  return fail(ErrorCode::kNodeConflict,
              who + " has been restarted: incarnation " + std::to_string(body.incarnation()) +
                  " is outdated, and the current one is " + std::to_string(known->incarnation),
              "Stop the outdated process of that node.");
}

// Metadata that were recovered by force began another Raft group, and the one before is over: a
// node that is still of it would decide beside us. Where it is this node that is of the group
// before, it stops deciding; not because of a node that may be of any cluster.
struct SaidGroup {
  NodeId node = 0;
  std::uint64_t group = 0;  // Hello::metadata_group
  std::string cluster_id;
};
Status check_group(CoreLoop& here, const SaidGroup& said) {
  if (said.group == 0) return {};
  const Node& node = here.node();
  const std::uint64_t theirs = said.group - 1;
  const std::uint64_t ours = std::max(node.metadata_group, here.image().group);
  if (theirs == ours) return {};
  const NodeId older = theirs < ours ? said.node : node.config.node_id;
  Error over{.code = ErrorCode::kWrongCluster,
             .message = "the cluster's metadata was restored or forcibly recovered, and node " +
                        std::to_string(older) + " still has the previous metadata",
             .specific_remedy = "Restart that node. It then rejoins the cluster automatically."};
  const bool of_this_cluster = said.cluster_id == here.image().cluster_id.text();
  if (older == node.config.node_id && of_this_cluster) node.controller->give_up(over);
  return std::unexpected(std::move(over));
}

// A client that asked for it, and every client of a node that holds no partitions; never another
// node, nor what another relay passes on.
bool relays(CoreLoop& loop, const protocol::Hello& body) {
  if (body.node_id() != 0 || !text_of(body.forwarded_for()).empty()) return false;
  if (body.front_door()) return true;
  const auto self = loop.image().find_node(loop.node().config.node_id);
  return self && (self->roles & kBrokerRole) == 0;
}

// What follows from a node's hello; where nodes have to prove that they are, not before that.
Status know_node(ClientConnection& client, const protocol::Hello& body) {
  if (body.node_id() == 0) return {};
  Session& session = client.session();
  if (net::is_certified(session.loop().node().config.access.node_names, client.certified_names()))
    session.proved_node();
  auto check = [&here = session.loop(),
                said = SaidGroup{.node = body.node_id(),
                                 .group = body.metadata_group(),
                                 .cluster_id = text_of(body.cluster_id())}] {
    return check_group(here, said);
  };
  if (session.is_node()) return check();
  session.when_proved(std::move(check));
  return {};
}

void know_speaker(ClientConnection& client, const protocol::Hello& body) {
  Session& session = client.session();
  Speaker speaker = session.speaker();
  speaker.encrypted = speaker.encrypted || (client.encrypted() && !body.plain());
  speaker.forwarded = !text_of(body.forwarded_for()).empty();
  if (!speaker.forwarded) know_by_certificate(session, client.certified_names(), speaker);
  session.set_speaker(std::move(speaker));
  client.bound_frames();
}

}  // namespace

void greet(ClientConnection& client, const protocol::Hello& body, Reply reply) {
  // Other nodes are let in: what this one still has under way may wait for them.
  if (client.session().loop().draining() && body.node_id() == 0)
    return reply.error(
        {ErrorCode::kShuttingDown, "the node is shutting down and does not accept new clients"});
  auto& node = client.session().loop().node();
  auto refuse = [&](Error error) {
    reply.error(error);
    client.close(std::move(error));
  };
  if (auto supported = check_protocol_versions(body.min_version(), body.max_version()); !supported)
    return refuse(supported.error());
  // A client tries its other addresses if this node is still starting.
  if (auto held = node.hold.reason(); held && held->retriable() && body.node_id() == 0)
    return refuse(std::move(*held));
  std::string cluster = client.session().loop().image().cluster_id.text();
  if (auto pinned = text_of(body.cluster_id()); !pinned.empty() && pinned != cluster) {
    return refuse({ErrorCode::kWrongCluster,
                   "this is cluster " + cluster + ", but the client expects cluster " + pinned});
  }
  if (body.node_id() != 0) {
    if (auto checked =
            check_node(client.session().loop(), node.config.node_id, node.incarnation, body);
        !checked)
      return refuse(checked.error());
  }
  client.hello_done(text_of(body.client_name()), body.node_id(), body.incarnation());
  if (auto known = know_node(client, body); !known) return refuse(known.error());
  know_speaker(client, body);
  const bool relayed = relays(client.session().loop(), body);
  if (relayed) client.begin_relay();
  reply.body(protocol::Body::HelloReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    auto version = builder.CreateString(ANDYX_VERSION);
    auto cluster_id = builder.CreateString(cluster);
    const std::uint64_t takes_secret = node.config.access.cluster_secret.empty() ? 0 : kTakesSecret;
    return protocol::CreateHelloReply(
        builder, frame::kProtocolVersion, version, cluster_id, node.config.node_id,
        node.incarnation, limits::kMaxFrameBytes,
        static_cast<std::uint32_t>(node.config.max_message_bytes), node.config.idle_timeout_ms,
        relayed, kCurrentAbilities | takes_secret, cluster_time_us(node.clock));
  });
}

void handle(Admitted<Action::kPing> admitted, const protocol::Ping& ping, Reply reply) {
  if (Session& session = admitted.session(); session.is_node()) {
    Introductions* const introductions = session.loop().node().introductions;
    if (introductions != nullptr && session.image().find_node(session.node_id()))
      introductions->pings().note(session.node_id(), net::boottime_ms());
  }
  reply.body(protocol::Body::Pong, [&](flatbuffers::FlatBufferBuilder& builder) {
    return make_pong(builder, ping, admitted.session().node_id() != 0,
                     admitted.session().loop().node().clock);
  });
}

}  // namespace andyx::server
