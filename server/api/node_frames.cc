// Defines the calls of released_calls.h that collect the state of nodes and of the cluster.
#include "server/api/released_calls.h"
#include "server/api/status_problems.h"
#include "server/api/upgrade.h"
#include "server/broker/activity/activity_survey.h"
#include "server/broker/calls/over_mains.h"
#include "server/broker/calls/shared_call.h"

namespace andyx::server {
namespace {

// A client's request stays open meanwhile, so this must be well below its timeout.
constexpr std::uint32_t kErasureCallMs = 5'000;

constexpr CallRules survey_rules(protocol::Body response,
                                 std::uint32_t timeout_ms = limits::kNodeGatherMs) {
  return {.response = response, .timeout_ms = timeout_ms, .skips_offline = true};
}

Problems read_problems(
    const flatbuffers::Vector<flatbuffers::Offset<protocol::ProblemInfo>>* infos) {
  using flatbuffers::GetString;
  Problems all;
  if (infos == nullptr) return all;
  for (const protocol::ProblemInfo* info : *infos) {
    Problem& one = all.emplace_back();
    one.code = GetString(info->code());
    one.is_error = info->is_error();
    one.summary = GetString(info->summary());
    one.remedy = GetString(info->remedy());
    one.topic = GetString(info->topic());
    one.subscription = GetString(info->subscription());
    one.subject = GetString(info->subject());
    one.tenant = GetString(info->tenant());
    one.topic_id = info->topic_id();
    one.messages = info->messages();
    one.since_us = info->since_us();
    if (const auto* nodes = info->nodes()) one.nodes.assign(nodes->begin(), nodes->end());
    if (const auto* indexes = info->partitions())
      one.partitions.assign(indexes->begin(), indexes->end());
    if (info->effects() == nullptr) continue;
    for (const auto* effect : *info->effects()) one.effects.push_back(effect->str());
  }
  return all;
}

Result<Lagging> read_lagging(const protocol::Frame& frame, const LaggingQuery& query) {
  using flatbuffers::GetString;
  const auto& reply = *frame.body_as_LaggingReply();
  Lagging lagging;
  lagging.problems = read_problems(reply.problems());
  lagging.recorded = read_problems(reply.recorded());
  lagging.omitted_problems = reply.omitted();
  if (reply.subscriptions() == nullptr) return lagging;
  for (const auto* one : *reply.subscriptions()) {
    if (const auto topic = query.image->find_topic(one->topic_id())) {
      lagging.subscriptions.push_back({topic, GetString(one->subscription()), one->lag_messages(),
                                       one->lag_ms(), one->in_flight(), GetString(one->blocked())});
    }
  }
  return lagging;
}

Result<TopicCompactionState> read_compaction(const protocol::Frame& frame,
                                             const CompactionRequest& /*request*/) {
  const auto* replicas = frame.body_as_CompactionReply()->replicas();
  if (replicas == nullptr) return malformed_response();
  TopicCompactionState state;
  for (const protocol::CompactionInfo* info : *replicas) {
    state.replicas.push_back({.partition = info->partition(),
                              .state = {.note = flatbuffers::GetString(info->note()),
                                        .pending = info->pending(),
                                        .running = info->running(),
                                        .clean_offset = info->clean_offset(),
                                        .target_offset = info->target_offset(),
                                        .done_bytes = info->done_bytes(),
                                        .total_bytes = info->total_bytes(),
                                        .dirty_bytes = info->dirty_bytes(),
                                        .stored_bytes = info->stored_bytes(),
                                        .lag_ms = info->lag_ms(),
                                        .error = flatbuffers::GetString(info->error())}});
  }
  return state;
}

Result<NodeErasureState> read_erasure(const protocol::Frame& frame, const bool& /*start*/) {
  const auto* nodes = frame.body_as_ErasureReply()->nodes();
  if (nodes == nullptr || nodes->size() != 1) return malformed_response();
  const protocol::ErasureInfo& info = *nodes->Get(0);
  return NodeErasureState{.note = flatbuffers::GetString(info.note()),
                          .incarnation = info.incarnation(),
                          .requested_pass = info.requested_pass(),
                          .status = {.started_passes = info.started_passes(),
                                     .ended_passes = info.ended_passes(),
                                     .done_generations = info.done_generations(),
                                     .total_generations = info.total_generations(),
                                     .freed_bytes = info.freed_bytes(),
                                     .written_bytes = info.written_bytes(),
                                     .erased_until_us = info.erased_until_us(),
                                     .error = flatbuffers::GetString(info.error())}};
}

Result<AppliedDeletions> read_deletions(const protocol::Frame& frame, const Nothing& /*request*/) {
  const auto& reply = *frame.body_as_ReplicaStartsReply();
  if (reply.replicas() == nullptr) return malformed_response();
  AppliedDeletions applied{.version = reply.version(), .closed_logs = reply.closed_logs()};
  for (const protocol::ReplicaStart* one : *reply.replicas())
    applied.replicas.push_back({one->partition_id(), one->start_offset(), one->serving()});
  if (reply.internal_starts() == nullptr || reply.outputs_ends() == nullptr)
    return malformed_response();
  const flatbuffers::uoffset_t replicas = reply.replicas()->size();
  if (reply.internal_starts()->size() != replicas || reply.outputs_ends()->size() != replicas)
    return malformed_response();
  for (flatbuffers::uoffset_t index = 0; index < replicas; ++index) {
    applied.replicas[index].internal_start = reply.internal_starts()->Get(index);
    applied.replicas[index].outputs_end = reply.outputs_ends()->Get(index);
  }
  return applied;
}

}  // namespace

constexpr CallType<ActivityQuery, ActivityReport> kActivityCall{
    survey_rules(protocol::Body::ActivityReply),
    [](CoreLoop& here, const ActivityQuery& query, Done<ActivityReport> done) {
      survey_node(here, query, std::move(done));
    },
    [](flatbuffers::FlatBufferBuilder& builder, const ActivityQuery& query) {
      return write_bytes_frame(builder, protocol::Body::ActivityRequest, table::to_bytes(query));
    },
    [](const protocol::Frame& frame, const ActivityQuery&) {
      return read_table_response<ActivityReport>(frame);
    }};

constexpr CallType<LaggingQuery, Lagging> kLaggingCall{
    survey_rules(protocol::Body::LaggingReply), lagging_here,
    [](flatbuffers::FlatBufferBuilder& builder, const LaggingQuery& query) {
      return node_body(
          protocol::Body::LaggingList,
          protocol::CreateLaggingListDirect(builder, query.problems_only,
                                            query.topic.empty() ? nullptr : query.topic.c_str()));
    },
    read_lagging};

constexpr CallType<CompactionRequest, TopicCompactionState> kCompactionCall{
    survey_rules(protocol::Body::CompactionReply), compaction_here,
    [](flatbuffers::FlatBufferBuilder& builder, const CompactionRequest& request) {
      return node_body(protocol::Body::ReplicaCompaction,
                       protocol::CreateReplicaCompaction(builder, request.topic, request.partition,
                                                         request.start, request.version));
    },
    read_compaction};

constexpr CallType<bool, NodeErasureState> kErasureCall{
    survey_rules(protocol::Body::ErasureReply, kErasureCallMs),
    [](CoreLoop& here, const bool& start, Done<NodeErasureState> done) {
      done(erasure_here(here.node(), start));
    },
    [](flatbuffers::FlatBufferBuilder& builder, const bool& start) {
      return node_body(protocol::Body::NodeErase, protocol::CreateNodeErase(builder, start));
    },
    read_erasure};

constexpr CallType<Nothing, AppliedDeletions> kDeletionsCall{
    survey_rules(protocol::Body::ReplicaStartsReply, kErasureCallMs),
    [](CoreLoop& here, const Nothing&, Done<AppliedDeletions> done) {
      collect_applied_deletions(here, std::move(done));
    },
    [](flatbuffers::FlatBufferBuilder& builder, const Nothing&) {
      return node_body(protocol::Body::ReplicaStarts, protocol::CreateReplicaStarts(builder));
    },
    read_deletions};

void ask_cluster_status(CoreLoop& here, NodeId controller, NodeLinks::Done done) {
  const auto write = [](flatbuffers::FlatBufferBuilder& builder) {
    return node_body(protocol::Body::ClusterStatus, protocol::CreateClusterStatus(builder));
  };
  call_node(here, controller, write, limits::kNodeGatherMs, std::move(done));
}

Problems read_status_problems(const protocol::ClusterStatusReply& reply) {
  return read_problems(reply.problems());
}

ClusterCondition read_cluster_condition(const NodeFrame& response) {
  const auto* reply = response.frame->body_as_ClusterStatusReply();
  using flatbuffers::GetString;
  if (reply == nullptr || reply->nodes() == nullptr) return {};
  ClusterCondition cluster{reply->controller(), reply->discarded()};
  for (const protocol::ClusterNode* node : *reply->nodes()) {
    cluster.nodes.push_back(
        {node->node_id(), GetString(node->host()) + ':' + std::to_string(node->port()),
         GetString(node->status()), node->alive(), node->disk_bytes(), node->disk_free_bytes()});
  }
  cluster.problems = read_status_problems(*reply);
  return cluster;
}

constexpr CallType<NodeId, SafeToStop> kSafeToStopCall{
    {.response = protocol::Body::SafeToStopReply},
    advise_stop_here,
    [](flatbuffers::FlatBufferBuilder& builder, const NodeId& node) {
      return node_body(protocol::Body::SafeToStop, protocol::CreateSafeToStop(builder, node));
    },
    [](const protocol::Frame& frame, const NodeId&) -> Result<SafeToStop> {
      const auto& in = *frame.body_as_SafeToStopReply();
      return SafeToStop{
          .safe = in.safe(), .why = flatbuffers::GetString(in.why()), .permanent = in.permanent()};
    }};

// This forwards the client's frame.
constexpr CallType<Nothing, void> kUpgradeFinishCall{
    {.response = protocol::Body::Done, .timeout_ms = kForwardedCallMs, .names_node = false},
    finish_upgrade_here,
    [](flatbuffers::FlatBufferBuilder& builder, const Nothing&) {
      return node_body(protocol::Body::UpgradeFinish, protocol::CreateUpgradeFinish(builder));
    }};

}  // namespace andyx::server
