#include "server/api/cluster_overview.h"

#include <algorithm>
#include <map>
#include <utility>

#include "server/api/own_problems.h"
#include "server/api/released_calls.h"
#include "server/backup/backups.h"
#include "server/base/storage_trouble.h"
#include "server/broker/assembly/loop_load.h"
#include "server/broker/calls/ask.h"
#include "server/broker/loop/replication_control.h"
#include "server/broker/session/session.h"
#include "server/cluster/introductions.h"
#include "server/core/metadata/metadata_peer.h"
#include "server/metadata/raft_metadata_log.h"

namespace andyx::server {
namespace {

using Members = ClusterController::Members;

// The Raft group of the metadata as this node's peer knows it, on `here`; empty where it runs none.
void with_members(CoreLoop& here, std::move_only_function<void(Members)> done) {
  RaftMetadataLog* raft = here.node().raft;
  if (raft == nullptr) return done({});
  raft->status([&here, done = std::move(done)](raft::NodeStatus status) mutable {
    here.net_loop().post([&here, done = std::move(done), status = std::move(status)]() mutable {
      done({.voters = nodes_of(status.conf.voters, here.image()),
            .learners = nodes_of(status.conf.learners, here.image()),
            .leader = node_of(status.soft.leader)});
    });
  });
}

NodeReport report_of_itself(CoreLoop& here) {
  const storage::ShardStatus storage = here.node().shard->status();
  NodeReport report;
  report.version = here.image().position;
  report.server_version = ANDYX_VERSION;
  report.holds_upgrade = here.node().config.hold_upgrade;
  auto measured = measured_load(here.node());
  report.bytes_in = measured.bytes_in;
  report.bytes_out = measured.bytes_out;
  report.load = std::move(measured.load);
  report.disk_bytes = storage.disk_bytes;
  report.disk_free_bytes = storage.free_bytes;
  report.storage_problem = why_it_stores_nothing(storage, here.node().config.data_dir);
  return report;
}

// Counts from the node's start if it has never heard from a controller.
std::uint64_t without_controller_ms(const Node& node) {
  const std::uint64_t uptime_ms = (net::monotonic_ns() - node.started_ns) / 1'000'000;
  const std::uint64_t heard_ms =
      node.replication == nullptr ? 0 : node.replication->heard_controller_ms();
  return heard_ms == 0 ? uptime_ms : net::boottime_ns() / 1'000'000 - heard_ms;
}

// Most images are asked about more than once.
PartitionCounts counts_of(const std::shared_ptr<const Image>& image) {
  thread_local std::weak_ptr<const Image> counted;
  thread_local PartitionCounts counts;
  if (counted.lock() != image) {
    counts = count_partitions(*image);
    counted = image;
  }
  return counts;
}

ClusterOverview overview_of(CoreLoop& here, Members members, std::string silence) {
  const Node& node = here.node();
  ClusterOverview view{.image = here.image_pointer(),
                       .members = std::move(members),
                       .facts = {.controller = node.controller->leader(),
                                 .voters = {},
                                 .reports = {},
                                 .astray = {},
                                 .silence = std::move(silence)},
                       .summary = {},
                       .evenness = {},
                       .epoch = node.controller->epoch(),
                       .moving = 0,
                       .metadata_store = {}};
  // A controller that has lost its majority sees no leader before it gives up its role.
  if (view.facts.controller == 0 && view.facts.silence.empty())
    view.facts.silence = "no controller has been elected";
  view.facts.voters = view.members.voters;
  view.facts.without_controller_ms = without_controller_ms(node);
  view.facts.self = node.config.node_id;
  view.facts.hold = node.hold.reason();
  if (node.introductions != nullptr)
    view.facts.awaited_voters = node.introductions->awaited_voters();
  const auto health = backup_health(node);
  if (health) view.facts.backup_notes = health->notes();
  const bool knows_findings = node.cluster != nullptr && view.facts.silence.empty();
  view.facts.findings = knows_findings ? node.cluster->findings() : stored_findings(*view.image);
  view.metadata_store =
      node.metadata_store.empty() ? describe_voters(*view.image, view.facts) : node.metadata_store;
  if (node.cluster != nullptr) {
    view.facts.reports = node.cluster->reports();
    drop_stale_reports(*view.image, view.facts.reports);
    view.facts.astray = node.cluster->astray();
    view.evenness = node.cluster->evenness();
    view.moving = node.cluster->moving();
  }
  view.facts.reports.emplace(node.config.node_id, report_of_itself(here));
  view.summary = summarize(*view.image, counts_of(view.image), view.facts);
  if (health && !health->is_healthy()) view.summary.healthy = false;
  return view;
}

// Returns the controller, which can be this node, or why it cannot be asked.
std::expected<NodeId, std::string> controller_to_ask(const Node& node, bool is_forwarded) {
  if (node.controller->leading()) return node.config.node_id;
  // The controller's response would hide that this node does not serve clients.
  if (node.hold.reason())
    return std::unexpected("node " + std::to_string(node.config.node_id) + " is not ready");
  const NodeId to = node.controller->leader();
  if (to == 0 || to == node.config.node_id)
    return std::unexpected("no controller has been elected, or the new one is not ready yet");
  if (is_forwarded) return std::unexpected("node " + std::to_string(to) + " is now the controller");
  return to;
}

// Without the controller nobody knows who is alive: nothing is safe then.
SafeToStop unsafe_without_controller(const std::string& silence) {
  return {.safe = false, .why = "the controller did not respond: " + silence};
}

// A node that hangs is still in the in-sync sets and among the voters for a few seconds.
SafeToStop check_reports(const Node& here, const Image& image, NodeId stopping,
                         const std::map<NodeId, NodeReport>& reports) {
  const std::uint32_t stalled_ms = here.config.failure_timeout.ms;
  for (const auto& [id, report] : reports) {
    const auto record = image.find_node(id);
    if (id == stopping || !record || !record->alive) continue;
    const std::string name = "node " + std::to_string(id);
    if (report.stopping) return {false, name + " is stopping, or has suspended its service"};
    if (std::max(report.oldest_write_ms, report.slowest_loop_ms) >= stalled_ms ||
        !report.metadata_stopped.empty())
      return {
          false,
          name +
              " hangs, or cannot store messages or metadata. Run andyx-cli problems for the cause"};
  }
  return {};
}

void query_cluster(CoreLoop& loop, bool is_forwarded,
                   std::move_only_function<void(const NodeFrame&)> relayed,
                   std::move_only_function<void(const ClusterOverview&)> here) {
  // `silence` says why the controller does not respond, and is empty if this is the controller.
  auto locally = [&loop, show = std::move(here)](std::string silence) mutable {
    with_members(
        loop, [&loop, why = std::move(silence), then = std::move(show)](Members members) mutable {
          then(overview_of(loop, std::move(members), std::move(why)));
        });
  };
  const auto to = controller_to_ask(loop.node(), is_forwarded);
  if (!to || *to == loop.node_id()) return locally(to ? std::string() : to.error());
  ask_cluster_status(loop, *to,
                     [node = *to, relay = std::move(relayed),
                      otherwise = std::move(locally)](const Result<NodeFrame>& response) mutable {
                       if (response) return relay(*response);
                       otherwise("node " + std::to_string(node) + ": " + response.error().message);
                     });
}

ClusterCondition condition_of(const ClusterOverview& view) {
  ClusterCondition cluster{view.facts.controller, view.summary.discarded, view.summary.problems};
  for (const NodeRecord& node : view.image->nodes) {
    cluster.nodes.push_back({node.id, node.host + ':' + std::to_string(node.port),
                             std::string(status_word(node, view.facts)), node.alive});
    if (const auto found = view.facts.reports.find(node.id); found != view.facts.reports.end()) {
      cluster.nodes.back().disk_bytes = found->second.disk_bytes;
      cluster.nodes.back().disk_free_bytes = found->second.disk_free_bytes;
    }
  }
  return cluster;
}

}  // namespace

void look_at_cluster(Admitted<Action::kClusterStatus> admitted,
                     std::move_only_function<void(const NodeFrame&)> relayed,
                     std::move_only_function<void(const ClusterOverview&)> here) {
  query_cluster(admitted.loop(), admitted.session().node_id() != 0, std::move(relayed),
                std::move(here));
}

void find_cluster_condition(CoreLoop& loop,
                            std::move_only_function<void(const ClusterCondition&)> done) {
  const auto owed = std::make_shared<decltype(done)>(std::move(done));
  query_cluster(
      loop, false, [owed](const NodeFrame& response) { (*owed)(read_cluster_condition(response)); },
      [owed](const ClusterOverview& view) { (*owed)(condition_of(view)); });
}

void advise_stop_here(CoreLoop& here, const NodeId& node, Done<SafeToStop> done) {
  with_members(here, [&here, node, respond = std::move(done)](const Members& members) mutable {
    UnreadyIndexes unready;
    const ClusterController* const cluster = here.node().cluster;
    const auto reports = cluster != nullptr ? cluster->reports() : std::map<NodeId, NodeReport>{};
    for (const auto& [id, report] : reports) unready.report(id, report.unready_indexes, 0);
    const SafeToStop advice = safe_to_stop(here.image(), node, members.voters, unready,
                                           cluster != nullptr ? cluster->findings() : Findings{});
    respond(advice.safe ? check_reports(here.node(), here.image(), node, reports) : advice);
  });
}

void advise_stop(Admitted<Action::kSafeToStop> admitted, NodeId node, Done<SafeToStop> done) {
  if (!admitted.image().find_node(node))
    return done(fail(ErrorCode::kUnknownNode, "the cluster has no node " + std::to_string(node)));
  const auto to = controller_to_ask(admitted.loop().node(), admitted.session().node_id() != 0);
  if (!to) return done(unsafe_without_controller(to.error()));
  ask_node(admitted.loop(), kSafeToStopCall, *to, node,
           [is_whole = shows_node_details(admitted.session()),
            respond = std::move(done)](Result<SafeToStop> advice) mutable {
             if (!advice) return respond(unsafe_without_controller(advice.error().message));
             // The reason can name a topic of any tenant.
             if (!is_whole && !advice->safe)
               advice->why = "the reason is shown only to users who monitor the whole cluster";
             respond(std::move(advice));
           });
}

}  // namespace andyx::server
