// A node lives, and says how it is.
#include "server/api/cluster_requests.h"
#include "server/broker/session/session.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

// At most what a node may tell of. False: there is more.
bool read_shares(const flatbuffers::Vector<const protocol::PartitionShare*>* in,
                 std::vector<PartitionShare>& out) {
  if (in == nullptr) return true;
  if (in->size() > limits::kMaxLoadShares) return false;
  for (const auto* share : *in) out.push_back({share->partition_id(), share->amount()});
  return true;
}

Status read_load(const protocol::NodeHeartbeat& body, NodeReport& report) {
  const auto* in = body.load();
  if (in == nullptr) return {};
  MeasuredLoad load{.in_rate = in->in_rate(),
                    .out_rate = in->out_rate(),
                    .stored_bytes = in->stored_bytes(),
                    .busiest = {},
                    .largest = {}};
  if (!read_shares(in->busiest(), load.busiest) || !read_shares(in->largest(), load.largest)) {
    return fail(ErrorCode::kBadArgument, "a heartbeat reports the load of more than " +
                                             std::to_string(limits::kMaxLoadShares) +
                                             " partitions in one list");
  }
  report.load = std::move(load);
  return {};
}

Observations observations_of(const protocol::NodeHeartbeat& body) {
  if (body.peers() == nullptr) return {};
  Observations observations{body.commit_ms(), body.has_recent_commit()};
  observations.has_new_address = body.has_new_address();
  observations.recent_bytes = body.recent_bytes();
  for (const protocol::PeerObservation* peer : *body.peers()) {
    if (observations.peers.size() == kMaxObservers) break;
    observations.peers.push_back(
        {peer->node_id(), peer->incarnation(), peer->has_responded(), peer->silent_ms(),
         peer->delay_ms(),
         flatbuffers::GetString(peer->connect_error()).substr(0, kMaxConnectErrorBytes),
         peer->lost_pings(), peer->fastest_ms()});
  }
  if (const auto* voters = body.unconnected_voters();
      voters != nullptr && voters->size() <= limits::kMaxRaftPeers)
    observations.unconnected_voters.assign(voters->begin(), voters->end());
  return observations;
}

Problems disk_problems_of(const protocol::NodeHeartbeat& body) {
  using flatbuffers::GetString;
  Problems all;
  if (body.disk_problems() == nullptr) return all;
  for (const protocol::NodeWarning* warning : *body.disk_problems()) {
    Problem& one = all.emplace_back(problem_kind(GetString(warning->code())),
                                    GetString(warning->summary()), GetString(warning->remedy()));
    one.code = GetString(warning->code());  // It can be of a later version.
    one.subject = GetString(warning->subject());
    one.tenant = GetString(warning->tenant());
    one.nodes = {body.node_id()};
  }
  return all;
}

NodeReport report_of(const protocol::NodeHeartbeat& body) {
  NodeReport report{.version = body.version(),
                    .image_hash = body.image_hash(),
                    .oldest_write_ms = body.oldest_write_ms(),
                    .slowest_loop_ms = body.slowest_loop_ms(),
                    .failing_pulls = {},
                    .damaged = {},
                    .partitions = body.partitions(),
                    .mains = body.mains(),
                    .bytes_in = body.bytes_in(),
                    .bytes_out = body.bytes_out(),
                    .disk_bytes = body.disk_bytes(),
                    .disk_free_bytes = body.disk_free_bytes(),
                    .stopping = body.stopping(),
                    .metadata_stopped = {},
                    .storage_problem = {},
                    .expired = body.expired(),
                    .load = {},
                    .feature_level = static_cast<FeatureLevel>(body.feature_level())};
  if (const auto* stopped = body.metadata_stopped()) report.metadata_stopped = stopped->str();
  if (const auto* problem = body.storage_problem()) report.storage_problem = problem->str();
  report.unavailable = body.unavailable();
  report.holds_upgrade = body.holds_upgrade();
  report.observations = observations_of(body);
  report.disk_problems = disk_problems_of(body);
  if (const auto* version = body.server_version()) report.server_version = version->str();
  if (const auto* failing = body.failing_pulls())
    report.failing_pulls.assign(failing->begin(), failing->end());
  if (const auto* damaged = body.damaged()) report.damaged.assign(damaged->begin(), damaged->end());
  if (const auto* unready = body.unready_indexes())
    report.unready_indexes.assign(unready->begin(), unready->end());
  if (const auto* failing = body.failing_indexes())
    report.failing_indexes.assign(failing->begin(), failing->end());
  return report;
}

void send_kept(const NodeSessions::Answer& kept, Reply reply) {
  reply.body(protocol::Body::NodeHeartbeatReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    const auto astray = builder.CreateString(kept.astray);
    return protocol::CreateNodeHeartbeatReply(builder, kept.controller, kept.epoch, kept.tail,
                                              kept.session_ms, astray,
                                              std::to_underlying(kept.verdict));
  });
}

}  // namespace

void handle(FromNode admitted, const protocol::NodeHeartbeat& body, Reply reply) {
  if (body.node_id() != admitted.session().node_id() ||
      body.incarnation() != admitted.session().node_incarnation()) {
    return reply.error({ErrorCode::kBadArgument, "received a heartbeat of node " +
                                                     std::to_string(body.node_id()) +
                                                     " on a connection of node " +
                                                     std::to_string(admitted.session().node_id())});
  }
  NodeReport told = report_of(body);
  if (auto read = read_load(body, told); !read) return reply.error(read.error());
  take_heartbeat(std::move(admitted), std::move(told),
                 then<NodeSessions::Answer>(std::move(reply), send_kept));
}

}  // namespace andyx::server
