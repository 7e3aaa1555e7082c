#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <iterator>

#include "server/api/cluster_overview.h"
#include "server/api/status_problems.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/demotion.h"
#include "server/encoding/descriptions.h"
#include "server/encoding/tenant_status.h"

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
  const NodeFinding& finding = finding_of(record.id, facts);
  const auto verdict = builder.CreateString(std::string(verdict_name(finding.verdict)));
  const auto evidence = builder.CreateString(finding.evidence);
  const auto unreachable_from = builder.CreateVector(finding.unreachable_from);
  const auto connect_error = builder.CreateString(finding.connect_error);
  protocol::ClusterNodeBuilder node(builder);
  node.add_verdict(verdict);
  node.add_evidence(evidence);
  node.add_demoted(record.is_demoted() || finding.is_in_effect);
  node.add_demoted_by_operator(record.demoted_by_operator);
  node.add_unreachable_from(unreachable_from);
  node.add_connect_error(connect_error);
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

// Absent vectors stay absent.
Made<flatbuffers::Vector<NodeId>> copy_node_ids(flatbuffers::FlatBufferBuilder& builder,
                                                const flatbuffers::Vector<NodeId>* ids) {
  if (ids == nullptr) return {};
  return builder.CreateVector(std::vector<NodeId>(ids->begin(), ids->end()));
}

Made<protocol::ClusterNode> copy_for_tenant(flatbuffers::FlatBufferBuilder& builder,
                                            const protocol::ClusterNode& node,
                                            const Problems& shown) {
  Problems own;
  std::ranges::copy_if(shown, std::back_inserter(own), [&node](const Problem& one) {
    return is_problem_of_node(one) && one.nodes.front() == node.node_id();
  });
  own.resize(std::min<std::size_t>(own.size(), 1));  // They all have the same summary.
  const auto host = builder.CreateString(node.host());
  const auto status = builder.CreateString(node.status());
  const auto note = builder.CreateString(note_of_node(own));
  const auto zone = builder.CreateString(node.zone());
  const auto server_version = builder.CreateString(node.server_version());
  const auto verdict = builder.CreateString(node.verdict());
  const auto evidence = builder.CreateString(node.evidence());
  const auto unreachable_from = copy_node_ids(builder, node.unreachable_from());
  const auto connect_error = builder.CreateString(node.connect_error());
  return protocol::CreateClusterNode(
      builder, node.node_id(), host, node.port(), node.peer_port(), node.roles(), status,
      node.alive(), node.draining(), node.controller(), node.voter(), node.learner(),
      node.incarnation(), node.version(), node.mains(), node.copies(), node.bytes_in(),
      node.bytes_out(), node.disk_bytes(), node.disk_free_bytes(), note, node.in_rate(),
      node.out_rate(), node.stored_bytes(), zone, server_version, node.feature_level(), verdict,
      evidence, node.demoted(), node.demoted_by_operator(), unreachable_from, connect_error);
}

}  // namespace

// The controller's response is copied, because a controller of any version sends the whole status
// to other nodes.
Made<protocol::ClusterStatusReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                             ForTenant<protocol::ClusterStatusReply> status) {
  const protocol::ClusterStatusReply& whole = status.whole;
  Problems shown = read_status_problems(whole);
  hide_node_details(shown);
  std::vector<std::string> summaries;
  for (const Problem& one : shown) {
    if (one.tenant.empty() && std::ranges::count(summaries, one.summary) == 0)
      summaries.push_back(one.summary);
  }
  std::vector<Made<protocol::ClusterNode>> nodes;
  if (whole.nodes() != nullptr) {
    for (const protocol::ClusterNode* node : *whole.nodes())
      nodes.push_back(copy_for_tenant(builder, *node, shown));
  }
  std::vector<OffsetOfUneven> uneven;
  if (whole.uneven() != nullptr) {
    for (const protocol::NodeUnevenness* one : *whole.uneven()) {
      uneven.push_back(protocol::CreateNodeUnevenness(
          builder, one->node_id(), one->copies(), one->score(), one->number(), one->measured()));
    }
  }
  const auto cluster_id = builder.CreateString(whole.cluster_id());
  const auto word = builder.CreateString(whole.status());
  const auto voters = copy_node_ids(builder, whole.voters());
  const auto node_vector = builder.CreateVector(nodes);
  const auto note = builder.CreateString(fmt::to_string(fmt::join(summaries, "; ")));
  const auto uneven_vector = builder.CreateVector(uneven);
  const auto store = builder.CreateString(whole.metadata_store());
  const auto notes = builder.CreateVectorOfStrings(summaries);
  return protocol::CreateClusterStatusReply(
      builder, cluster_id, word, whole.controller(), whole.controller_epoch(), whole.version(),
      voters, node_vector, whole.partitions(), whole.under_replicated(), whole.without_main(),
      whole.balancing_paused(), whole.moves(), note, whole.metadata_group(), whole.by_traffic(),
      whole.by_disk(), uneven_vector, store, whole.feature_level(), whole.discarded(), notes,
      whole.zone_violations(), whole.voters_violate_zones(), whole.healthy(), whole.move_rate(),
      whole.replicas_to_move(), whole.bytes_to_move(), whole.seconds_to_move(),
      whole.upgrade_held(), whole.automatic_demotion());
}

Made<protocol::ClusterStatusReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                             ForTenant<ClusterOverview> status) {
  flatbuffers::FlatBufferBuilder scratch;
  const auto whole = make_info(scratch, status.whole);
  return make_info(builder, ForTenant<protocol::ClusterStatusReply>{
                                *flatbuffers::GetTemporaryPointer(scratch, whole)});
}

Made<protocol::ClusterStatusReply> make_info(flatbuffers::FlatBufferBuilder& builder,
                                             const ClusterOverview& view) {
  const Image& image = *view.image;
  const ClusterSummary& summary = view.summary;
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
  const auto sources = builder.CreateVector(make_infos(builder, summary.problems));
  return protocol::CreateClusterStatusReply(
      builder, cluster_id, status, view.facts.controller, view.epoch, image.position, voters,
      node_vector, summary.partitions, summary.under_replicated, summary.without_main,
      image.balancing_paused, view.moving, note, image.group, view.evenness.by_traffic,
      view.evenness.by_disk, uneven, store, static_cast<std::uint32_t>(image.feature_level),
      summary.discarded, notes, summary.zone_violations, summary.voters_violate_zones,
      summary.healthy, move_rate(image), view.evenness.left.replicas, view.evenness.left.bytes,
      view.evenness.left.seconds, summary.upgrade_held, demotes_automatically(image), sources);
}

}  // namespace andyx::server
