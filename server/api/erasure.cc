#include "server/api/erasure.h"

#include <fmt/format.h>

#include <set>
#include <utility>

#include "frame_generated.h"
#include "server/api/applied_deletions.h"
#include "server/broker/core_loop.h"
#include "server/broker/disks/disk_commands.h"
#include "server/broker/over_mains.h"

namespace andyx::server {
namespace {

// A client's request stays open meanwhile, so these must be well below its timeout.
constexpr std::uint32_t kErasureCallMs = 5'000;
constexpr std::uint64_t kAwaitDeletionsMs = 5'000;
constexpr std::uint64_t kPollDeletionsMs = 200;

NodeErasureState local_erasure(const Node& node, bool start) {
  const std::uint64_t pass = start ? node.shard->start_erasure() : 0;
  storage::ShardStatus shard = node.shard->status();
  std::string note;
  if (const auto kept = node.disk_commands ? node.disk_commands->kept_copies() : nullptr;
      kept && !kept->empty())
    note = fmt::format(
        "its kept copies, such as that of {}, may contain deleted messages; list them with andyx-cli "
        "cluster disk copies {}, and delete them",
        kept->front().name(), node.config.node_id);
  // A pass of failed storage may never end.
  if (shard.error == ErrorCode::kStorageFailed) note = "its storage has " + shard.state;
  return {.note = std::move(note),
          .incarnation = node.incarnation,
          .requested_pass = pass,
          .status = std::move(shard.erasure)};
}

Result<NodeErasureState> read_erasure_reply(NodeId node, const Result<NodeFrame>& response) {
  if (!response) return std::unexpected(response.error());
  const auto* reply = response->frame->body_as_ErasureReply();
  if (reply == nullptr || reply->nodes() == nullptr || reply->nodes()->size() != 1)
    return std::unexpected(not_understood(node));
  const protocol::ErasureInfo& info = *reply->nodes()->Get(0);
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

Result<AppliedDeletions> read_replica_starts(NodeId node, const Result<NodeFrame>& response) {
  if (!response) return std::unexpected(response.error());
  const auto* reply = response->frame->body_as_ReplicaStartsReply();
  if (reply == nullptr || reply->replicas() == nullptr)
    return std::unexpected(not_understood(node));
  AppliedDeletions applied{.version = reply->version(), .closed_logs = reply->closed_logs()};
  for (const protocol::ReplicaStart* one : *reply->replicas())
    applied.replicas.push_back({one->partition_id(), one->start_offset(), one->serving()});
  return applied;
}

// Serves one request on the loop `here`. The calls in flight keep it alive.
class ErasureRequest : public std::enable_shared_from_this<ErasureRequest> {
 public:
  ErasureRequest(CoreLoop& here, NodeId only, Done<ClusterErasureState> done)
      : here_(here),
        done_(std::move(done)),
        deadline_ms_(here.net_loop().now_ms() + kAwaitDeletionsMs) {
    available_.insert(here.node().config.node_id);
    for (const NodeRecord& record : here.image().nodes) available_.insert(record.id);
    for (const NodeId node : available_) {
      if (only == 0 || node == only) state_.nodes.try_emplace(node);
    }
  }

  // Starts the passes once the selected nodes have applied all deletions. It asks the other nodes
  // too, because they may be the mains.
  void await_deletions() {
    const std::set<NodeId> nodes = available_;
    awaited_ = nodes.size();
    const auto request = [](flatbuffers::FlatBufferBuilder& builder) {
      return node_body(protocol::Body::ReplicaStarts, protocol::CreateReplicaStarts(builder));
    };
    const auto self = shared_from_this();
    for (const NodeId node : nodes) {
      if (node == here_.node().config.node_id) {
        collect_applied_deletions(here_, [self, node](Result<AppliedDeletions> applied) {
          self->add_deletions(node, std::move(applied));
        });
      } else {
        call(node, request, [self, node](const Result<NodeFrame>& response) {
          self->add_deletions(node, read_replica_starts(node, response));
        });
      }
    }
  }

  // Responds with the states of the selected nodes.
  void collect_states(bool start) {
    awaited_ = state_.nodes.size();
    const auto request = [start](flatbuffers::FlatBufferBuilder& builder) {
      return node_body(protocol::Body::NodeErase, protocol::CreateNodeErase(builder, start));
    };
    for (const auto& [node, known] : state_.nodes) {
      if (!available_.contains(node)) {
        add_state(node, known);
      } else if (node == here_.node().config.node_id) {
        add_state(node, local_erasure(here_.node(), start));
      } else {
        call(node, request,
             [self = shared_from_this(), from = node](const Result<NodeFrame>& response) {
               self->add_state(from, read_erasure_reply(from, response));
             });
      }
    }
  }

 private:
  void call(NodeId node, const NodeLinks::Fill& request, NodeLinks::Done done) {
    const auto record = here_.image().find_node(node);
    if (!record || !record->alive || here_.links() == nullptr)
      return done(fail(ErrorCode::kUnreachable, "it is offline"));
    here_.links()->call_able(node, kSupportsErasure, request, kErasureCallMs, std::move(done));
  }

  void set_unavailable(NodeId node, const Error& error) {
    available_.erase(node);
    const auto selected = state_.nodes.find(node);
    if (selected == state_.nodes.end()) return;
    selected->second.note = error.code == ErrorCode::kUnsupportedVersion
                                ? "the node must be upgraded to version 0.4.0 or later"
                                : "the node is unavailable: " + error.message;
    deadline_ms_ = 0;  // Waiting for the others cannot make the erasure complete.
  }

  void add_deletions(NodeId node, Result<AppliedDeletions> applied) {
    if (applied) {
      required_.add(node, *applied);
      if (state_.nodes.contains(node)) reports_.emplace(node, std::move(*applied));
    } else {
      if (applied.error().code == ErrorCode::kUnsupportedVersion) required_.add_outdated_node();
      set_unavailable(node, applied.error());
    }
    if (--awaited_ == 0) check_deletions();
  }

  void check_deletions() {
    bool behind = false;
    for (const auto& [node, applied] : std::exchange(reports_, {})) {
      const std::string missing = required_.missing(applied, here_.image());
      state_.nodes[node].note =
          missing.empty() ? "" : "the node may not have applied all deletions: " + missing;
      behind = behind || !missing.empty();
    }
    const std::uint64_t now_ms = here_.net_loop().now_ms();
    if (!behind || now_ms >= deadline_ms_) return collect_states(true);
    here_.deadlines().add(now_ms + kPollDeletionsMs, alive_,
                          [self = shared_from_this()] { self->await_deletions(); });
  }

  void add_state(NodeId node, Result<NodeErasureState> reported) {
    if (reported) {
      NodeErasureState& known = state_.nodes[node];
      if (reported->note.empty()) reported->note = known.note;
      known = std::move(*reported);
    } else {
      set_unavailable(node, reported.error());
    }
    if (--awaited_ == 0) done_(state_);
  }

  CoreLoop& here_;
  Done<ClusterErasureState> done_;
  std::uint64_t deadline_ms_;
  std::set<NodeId> available_;  // the nodes to which no call has failed
  ClusterErasureState state_;   // has an entry for each selected node
  RequiredDeletions required_;
  std::map<NodeId, AppliedDeletions> reports_;  // of the current poll
  std::size_t awaited_ = 0;                     // responses
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

void serve_erasure(CoreLoop& here, NodeId node, bool start, Done<ClusterErasureState> done) {
  if (node != 0 && !here.image().find_node(node))
    return done(fail(ErrorCode::kUnknownNode, fmt::format("the cluster has no node {}", node)));
  const auto request = std::make_shared<ErasureRequest>(here, node, std::move(done));
  if (start) return request->await_deletions();
  request->collect_states(false);
}

}  // namespace

void describe_erasure(Admitted<Action::kErasureStatus> admitted, NodeId node,
                      Done<ClusterErasureState> done) {
  serve_erasure(admitted.loop(), node, false, std::move(done));
}

void erase_deleted(Admitted<Action::kClusterErase> admitted, NodeId node,
                   Done<ClusterErasureState> done) {
  serve_erasure(admitted.loop(), node, true, std::move(done));
}

ClusterErasureState erasure_here(FromNode admitted, bool start) {
  const Node& node = admitted.loop().node();
  return {.nodes = {{node.config.node_id, local_erasure(node, start)}}};
}

}  // namespace andyx::server
