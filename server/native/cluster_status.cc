// What an operator asks about the cluster.
#include "server/core/cluster/cluster_status.h"

#include <algorithm>

#include "server/api/cluster_overview.h"
#include "server/broker/over_mains.h"
#include "server/broker/session.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

flatbuffers::Offset<protocol::ClusterNode> make_node(flatbuffers::FlatBufferBuilder& builder,
                                                     const ClusterOverview& view,
                                                     const NodeRecord& record) {
  const Image& image = *view.image;
  const ClusterFacts& facts = view.facts;
  const auto found = facts.reports.find(record.id);
  const NodeReport* known = found == facts.reports.end() ? nullptr : &found->second;
  const NodeReport report = known == nullptr ? NodeReport{} : *known;
  const NodeLoad load = image.loads.of(record.id);
  const auto is_in = [&](const std::vector<NodeId>& nodes) {
    return std::ranges::find(nodes, record.id) != nodes.end();
  };
  const auto host = builder.CreateString(record.host);
  const auto status = builder.CreateString(std::string(status_word(record, facts)));
  const auto note = builder.CreateString(node_note(image, record, facts));
  const auto zone = builder.CreateString(record.zone);
  // Left out if the node has not reported, which tells clients that its feature level is unknown.
  flatbuffers::Offset<flatbuffers::String> server_version;
  if (known != nullptr) server_version = builder.CreateString(known->server_version);
  protocol::ClusterNodeBuilder node(builder);
  node.add_node_id(record.id);
  node.add_host(host);
  node.add_port(record.port);
  node.add_peer_port(record.peer_port);
  node.add_roles(record.roles);
  node.add_status(status);
  node.add_alive(record.alive);
  node.add_draining(record.draining);
  node.add_controller(record.id == facts.controller);
  node.add_voter(is_in(view.members.voters));
  node.add_learner(is_in(view.members.learners));
  node.add_incarnation(record.incarnation);
  node.add_version(report.version);
  node.add_mains(load.mains);
  node.add_copies(load.copies);
  node.add_bytes_in(report.bytes_in);
  node.add_bytes_out(report.bytes_out);
  node.add_disk_bytes(report.disk_bytes);
  node.add_disk_free_bytes(report.disk_free_bytes);
  node.add_note(note);
  node.add_zone(zone);
  node.add_server_version(server_version);
  if (known != nullptr) node.add_feature_level(static_cast<std::uint32_t>(known->feature_level));
  if (report.load) {
    node.add_in_rate(report.load->in_rate);
    node.add_out_rate(report.load->out_rate);
    node.add_stored_bytes(report.load->stored_bytes);
  }
  return node.Finish();
}

using OffsetOfUneven = flatbuffers::Offset<protocol::NodeUnevenness>;
std::vector<OffsetOfUneven> make_uneven(flatbuffers::FlatBufferBuilder& builder,
                                        const ClusterCore::Evenness& evenness) {
  const auto percent = [](double part) { return static_cast<std::uint32_t>(part * 100 + 0.5); };
  std::vector<OffsetOfUneven> out;
  for (const Scores::Off& off : evenness.off) {
    out.push_back(protocol::CreateNodeUnevenness(
        builder, off.node, off.kind == Scores::Kind::kCopies, percent(off.score),
        percent(off.number), percent(off.measured)));
  }
  return out;
}

void send_status(const ClusterOverview& view, Reply reply) {
  const Image& image = *view.image;
  const ClusterSummary& summary = view.summary;
  reply.body(protocol::Body::ClusterStatusReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    std::vector<flatbuffers::Offset<protocol::ClusterNode>> nodes;
    for (const NodeRecord& record : image.nodes) nodes.push_back(make_node(builder, view, record));
    const auto cluster_id = builder.CreateString(image.cluster_id.text());
    const auto status = builder.CreateString(std::string(summary.status));
    const auto voters = builder.CreateVector(view.members.voters);
    const auto node_vector = builder.CreateVector(nodes);
    const auto note = builder.CreateString(summary.note);
    const auto uneven = builder.CreateVector(make_uneven(builder, view.evenness));
    const auto store = builder.CreateString(view.metadata_store);
    const auto notes = builder.CreateVectorOfStrings(summary.notes);
    return protocol::CreateClusterStatusReply(
        builder, cluster_id, status, view.facts.controller, view.epoch, image.position, voters,
        node_vector, summary.partitions, summary.under_replicated, summary.without_main,
        image.balancing_paused, view.moving, note, image.group, view.evenness.by_traffic,
        view.evenness.by_disk, uneven, store, static_cast<std::uint32_t>(image.feature_level),
        summary.discarded, notes, summary.zone_violations, summary.voters_violate_zones,
        summary.healthy);
  });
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
