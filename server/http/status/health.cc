// Whether this node lives, and whether it serves: for those who start and stop it, and for load
// balancers.
#include "server/http/status/health.h"

#include <algorithm>
#include <string>
#include <utility>

#include "server/base/storage_trouble.h"
#include "server/broker/disks/disk_reports.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/loop/replication_control.h"
#include "server/broker/session/authentication.h"
#include "server/broker/session/session.h"
#include "server/cluster/cluster_controller.h"
#include "server/cluster/introductions.h"
#include "server/core/cluster/node_in_sync.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/http/routes.h"
#include "server/metadata/raft_metadata_log.h"

namespace andyx::server::http {
namespace {

constexpr std::uint64_t kStuckMs = 10'000;
// How long a replica gets to join its in-sync set, if it then appears unable to catch up.
constexpr std::uint64_t kAwaitStuckReplicaMs = 10'000;

std::string stuck_loop(const Node& node) {
  const std::uint64_t now_ms = net::boottime_ns() / 1'000'000;
  for (const auto& loop : node.loops) {
    const std::uint64_t turned_ms = loop->turned_ms();
    if (turned_ms == 0 || now_ms < turned_ms + kStuckMs) continue;
    return "event loop " + std::to_string(loop->index()) + " has been stalled for " +
           std::to_string((now_ms - turned_ms) / 1'000) + " s";
  }
  return {};
}

// Returns an empty string unless the voters wait for a node.
std::string why_voters_wait(const Node& node) {
  if (node.introductions == nullptr) return {};
  const std::vector<NodeId> awaited = node.introductions->awaited_voters();
  return awaited.empty() ? "" : awaited_voters_text(awaited);
}

// Returns why the node cannot serve even reads, or an empty string if it can.
std::string what_is_missing(Session& session) {
  const Node& node = session.loop().node();
  if (node.stopping)
    return "the node no longer serves clients, for example because it is shutting down; see its log";
  if (const auto held = node.hold.reason()) return held->message;
  if (std::string stuck = stuck_loop(node); !stuck.empty()) return stuck;
  if (const auto status = node.shard->status(); status.error != ErrorCode::kDiskFull) {
    if (std::string problem = why_it_stores_nothing(status, node.config.data_dir); !problem.empty())
      return problem;
  }
  const auto self = session.image().find_node(node.config.node_id);
  if (self && self->alive) return {};
  const std::string wait = why_voters_wait(node);
  return wait.empty() ? "the cluster considers this node offline" : wait;
}

std::string why_node_catches_up(const Node& node, const Image& image) {
  const std::uint64_t uptime_ms = (net::monotonic_ns() - node.started_ns) / 1'000'000;
  if (uptime_ms < kAwaitStuckReplicaMs || node.replication == nullptr)
    return why_replicas_lag(image, node.config.node_id);
  const std::vector<PartitionId> damaged = node.replication->damaged();
  return why_replicas_lag(image, node.config.node_id,
                          {.failing = node.replication->failing_for(kAwaitStuckReplicaMs),
                           .damaged = {damaged.begin(), damaged.end()}});
}

// Returns why the image may not show the node's true state, or an empty string if it does.
std::string why_image_is_stale(const Node& node, const NodeRecord& self) {
  if (self.incarnation != node.incarnation)
    return "the controller has not registered this start of the node yet";
  if (node.replication == nullptr) return {};
  const std::uint64_t heard_ms = node.replication->heard_controller_ms();
  if (heard_ms == 0 || net::boottime_ns() / 1'000'000 > heard_ms + limits::kControllerSilentMs)
    return "the node has no contact with the controller";
  return {};
}

std::string why_peers_distrust(const Node& node, const NodeRecord& self) {
  const NodeVerdict told =
      node.cluster == nullptr ? NodeVerdict::kHealthy : node.cluster->own_verdict();
  const NodeVerdict verdict = std::max(self.verdict, told);
  if (verdict == NodeVerdict::kHealthy) return {};
  if (verdict == NodeVerdict::kStarting)
    return "other nodes or clients may not be able to reach this node yet";
  return "this node is demoted, because it is " + std::string(verdict_name(verdict));
}

// The problem's summary is left out, because it names a topic, and this response is public.
std::string why_partitions_wait(const Node& node) {
  for (const Problem& problem : node.problems->list()) {
    if (problem.code == problems::kReplicaAwaited.code)
      return "partitions wait for another replica. " + problem.remedy;
  }
  return {};
}

// With require-tls, the state of the node is not revealed on unencrypted connections.
bool may_see_reason(const Session& session) {
  return session.encrypted() || !session.requires_encryption();
}

// `state` is the word for success. An empty `trouble` means that the check has passed.
Response health_response(const std::string& state, std::string_view trouble, bool show_reason) {
  if (trouble.empty()) return {.body = state + "\n"};
  return {.status = 503, .body = (show_reason ? std::string(trouble) : "not " + state) + "\n"};
}

}  // namespace

bool is_health_check(const Request& request) {
  return (request.method == "GET" || request.method == "HEAD") &&
         (request.path == kLivenessPath || request.path == kReadinessPath ||
          request.path == kInSyncPath);
}

Response respond_while_unavailable(const Request& request, std::string_view reason,
                                   bool show_reason) {
  const bool is_check = is_health_check(request);
  if (is_check && request.path == kLivenessPath) return health_response("alive", {}, false);
  Response response =
      is_check ? health_response("ready", reason, show_reason)
               : problem(503, "not_ready", show_reason ? reason : "the node is not ready",
                         "Send the request to another node, or retry when /readyz returns 200.");
  response.fields.emplace_back("Retry-After", "1");
  return response;
}

void answer_healthz(const Asker& asker, Request, Respond respond) {
  const Session& session = asker.session;
  respond(health_response("alive", stuck_loop(session.loop().node()), may_see_reason(session)));
}

void answer_readyz(const Asker& asker, Request, Respond respond) {
  const Node& node = asker.session.loop().node();
  const bool show_reason = may_see_reason(asker.session);
  std::string trouble = what_is_missing(asker.session);
  // The count includes the connection of this request.
  if (trouble.empty() &&
      node.connections.load(std::memory_order_relaxed) > node.config.max_connections)
    trouble = "the node has reached max-connections";
  if (!trouble.empty() || !show_reason)
    return respond(health_response("ready", trouble, show_reason));
  // Clients still need the node to read from a full disk, and for the replicas on its other disks.
  std::string limitation = why_voters_wait(node);
  if (limitation.empty())
    limitation = why_it_stores_nothing(node.shard->status(), node.config.data_dir);
  if (limitation.empty()) limitation = why_replicas_are_offline(node);
  if (limitation.empty()) limitation = why_partitions_wait(node);
  respond(health_response(limitation.empty() ? "ready" : "ready, but " + limitation, {}, true));
}

void answer_in_sync(const Asker& asker, Request, Respond respond) {
  Session& session = asker.session;
  const Node& node = session.loop().node();
  const bool show_reason = may_see_reason(session);
  const auto image = session.loop().image_pointer();
  const auto self = image->find_node(node.config.node_id);  // a node that is ready has a record
  std::string trouble = what_is_missing(session);
  if (trouble.empty()) trouble = why_voters_wait(node);
  if (trouble.empty()) trouble = why_replicas_are_offline(node);
  if (trouble.empty()) trouble = why_image_is_stale(node, *self);
  if (trouble.empty()) trouble = why_peers_distrust(node, *self);
  if (trouble.empty()) trouble = why_node_catches_up(node, *image);
  if (!trouble.empty() || node.raft == nullptr)
    return respond(health_response("ready", trouble, show_reason));
  node.raft->status([image, self, show_reason,
                     respond = std::move(respond)](const raft::NodeStatus& status) mutable {
    const bool waits = awaits_promotion(*image, *self, status.conf.voters);
    respond(health_response("ready", waits ? "this node is not a metadata voter yet" : "",
                            show_reason));
  });
}

}  // namespace andyx::server::http
