#include "server/cluster/heartbeats.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "protocol/net/loop.h"

namespace andyx::server {
namespace {

// One that is not answered must not keep the next one from another controller.
constexpr std::uint32_t kMaxHeartbeatsInFlight = 4;
// After a pause of this length, a node may have been replaced as the controller without knowing it.
constexpr std::uint64_t kLongPauseMs = 1'000;
// A Raft leader without a quorum steps down within two election timeouts.
constexpr std::uint64_t kStepDownMs = 500;

flatbuffers::Offset<protocol::MeasuredLoad> make_load(flatbuffers::FlatBufferBuilder& builder,
                                                      const MeasuredLoad& load) {
  const auto shares = [&builder](const std::vector<PartitionShare>& list) {
    std::vector<protocol::PartitionShare> out;
    out.reserve(list.size());
    for (const PartitionShare& share : list) out.emplace_back(share.partition, share.amount);
    return builder.CreateVectorOfStructs(out);
  };
  const auto busiest = shares(load.busiest), largest = shares(load.largest);
  return protocol::CreateMeasuredLoad(builder, load.in_rate, load.out_rate, load.stored_bytes,
                                      busiest, largest);
}

auto make_peers(flatbuffers::FlatBufferBuilder& builder, const Observations& observations) {
  std::vector<flatbuffers::Offset<protocol::PeerObservation>> peers;
  for (const PeerObservation& peer : observations.peers) {
    const auto error = peer.connect_error.empty() ? 0 : builder.CreateString(peer.connect_error);
    peers.push_back(protocol::CreatePeerObservation(
        builder, peer.node, peer.incarnation, peer.has_responded, peer.silent_ms, peer.delay_ms,
        error, peer.lost_pings, peer.fastest_ms));
  }
  return builder.CreateVector(peers);
}

auto make_disk_problems(flatbuffers::FlatBufferBuilder& builder, const Problems& all) {
  std::vector<flatbuffers::Offset<protocol::NodeWarning>> warnings;
  warnings.reserve(all.size());
  for (const Problem& one : all) {
    warnings.push_back(protocol::CreateNodeWarningDirect(builder, one.code.c_str(),
                                                         one.subject.c_str(), one.tenant.c_str(),
                                                         one.summary.c_str(), one.remedy.c_str()));
  }
  return builder.CreateVector(warnings);
}

NodeLinks::Fill heartbeat_of(const HeartbeatsOptions& options, NodeReport report) {
  return [self = options.self, incarnation = options.incarnation,
          report = std::move(report)](flatbuffers::FlatBufferBuilder& builder) {
    const auto failing = builder.CreateVector(report.failing_pulls);
    const auto damaged = builder.CreateVector(report.damaged);
    const auto unready_indexes = builder.CreateVector(report.unready_indexes);
    const auto failing_indexes = builder.CreateVector(report.failing_indexes);
    const auto stopped = builder.CreateString(report.metadata_stopped);
    const auto problem = builder.CreateString(report.storage_problem);
    const auto disk_problems = make_disk_problems(builder, report.disk_problems);
    const auto version = builder.CreateString(report.server_version);
    flatbuffers::Offset<protocol::MeasuredLoad> load;
    if (report.load) load = make_load(builder, *report.load);
    const auto peers = make_peers(builder, report.observations);
    const auto unconnected = builder.CreateVector(report.observations.unconnected_voters);
    protocol::NodeHeartbeatBuilder body(builder);
    body.add_peers(peers);
    body.add_unconnected_voters(unconnected);
    body.add_commit_ms(report.observations.commit_ms);
    body.add_has_recent_commit(report.observations.has_recent_commit);
    body.add_has_new_address(report.observations.has_new_address);
    body.add_recent_bytes(report.observations.recent_bytes);
    body.add_node_id(self);
    body.add_incarnation(incarnation);
    body.add_version(report.version);
    body.add_image_hash(report.image_hash);
    body.add_oldest_write_ms(report.oldest_write_ms);
    body.add_slowest_loop_ms(report.slowest_loop_ms);
    body.add_failing_pulls(failing);
    body.add_partitions(report.partitions);
    body.add_mains(report.mains);
    body.add_bytes_in(report.bytes_in);
    body.add_bytes_out(report.bytes_out);
    body.add_disk_bytes(report.disk_bytes);
    body.add_disk_free_bytes(report.disk_free_bytes);
    body.add_stopping(report.stopping);
    body.add_metadata_stopped(stopped);
    body.add_damaged(damaged);
    body.add_unready_indexes(unready_indexes);
    body.add_failing_indexes(failing_indexes);
    body.add_storage_problem(problem);
    body.add_disk_problems(disk_problems);
    body.add_unavailable(report.unavailable);
    body.add_expired(report.expired);
    body.add_feature_level(std::to_underlying(report.feature_level));
    body.add_holds_upgrade(report.holds_upgrade);
    body.add_server_version(version);
    if (!load.IsNull()) body.add_load(load);
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::NodeHeartbeat),
                       body.Finish().Union()};
  };
}

}  // namespace

Heartbeats::Heartbeats(net::Loop& loop, std::shared_ptr<MetadataPeers> peers,
                       HeartbeatsOptions options, Inputs inputs)
    : peers_(std::move(peers)), options_(options), timer_(loop.timer()) {
  state_->inputs = std::move(inputs);
  state_->session = options.failure_timeout;
}

Heartbeats::~Heartbeats() { state_->ended = true; }

void Heartbeats::start() {
  timer_->start(0, options_.interval_ms, [this] { beat(); });
}

void Heartbeats::beat_now() { beat(); }

void Heartbeats::answered(State& state, std::uint64_t sent_ms,
                          const Result<NodeSessions::Answer>& answer) {
  if (!answer) {
    state.controller = 0;
    const auto code = answer.error().code;
    if (code == ErrorCode::kNodeConflict || code == ErrorCode::kUnknownNode)
      state.inputs.refused(answer.error());
    return;
  }
  state.controller = answer->controller;
  if (sent_ms > state.heard_ms.load(std::memory_order_relaxed))
    state.heard_ms.store(sent_ms, std::memory_order_relaxed);
  state.session.ms =
      std::clamp(answer->session_ms, FailureTimeout::kDefaultMs, FailureTimeout::kMaxMs);
  NodeSessions::Answer dated = *answer;
  dated.sent_ms = sent_ms;
  state.inputs.heard(dated);
}

void Heartbeats::beat() {
  const std::uint64_t sent_ms = net::boottime_ms();
  const std::uint64_t previous_ms = std::exchange(last_beat_ms_, sent_ms);
  if (previous_ms != 0 && sent_ms - previous_ms >= kLongPauseMs + options_.interval_ms)
    distrust_self_until_ms_ = sent_ms + options_.failure_timeout.scale(kStepDownMs);
  NodeReport report = state_->inputs.report();
  if (state_->inputs.local != nullptr) {
    const auto answer =
        state_->inputs.local->heartbeat(options_.self, options_.incarnation, report);
    if (answer || answer.error().code != ErrorCode::kNotController)
      return answered(*state_, sent_ms < distrust_self_until_ms_ ? 0 : sent_ms, answer);
  }
  if (state_->in_flight >= kMaxHeartbeatsInFlight) return;
  ++state_->in_flight;
  const NodeId leader = state_->inputs.leader();
  peers_->ask_controller(
      leader != 0 ? leader : state_->controller, heartbeat_of(options_, std::move(report)),
      protocol::Body::NodeHeartbeatReply, state_->session.scale(options_.timeout_ms),
      [state = state_, sent_ms](Result<NodeFrame> frame) {
        assert(state->in_flight > 0);
        --state->in_flight;
        if (state->ended) return;
        if (!frame) return answered(*state, sent_ms, std::unexpected(frame.error()));
        const auto* reply = frame->frame->body_as_NodeHeartbeatReply();
        const auto* astray = reply->astray();
        answered(*state, sent_ms,
                 NodeSessions::Answer{.controller = reply->controller(),
                                      .epoch = reply->controller_epoch(),
                                      .tail = reply->version(),
                                      .session_ms = reply->session_ms(),
                                      .astray = astray ? astray->str() : "",
                                      .verdict = static_cast<NodeVerdict>(reply->verdict())});
      });
}

}  // namespace andyx::server
