#include "server/api/erasure.h"

#include <fmt/format.h>

#include <cassert>
#include <set>
#include <utility>

#include "server/api/applied_deletions.h"
#include "server/api/released_calls.h"
#include "server/broker/calls/ask.h"
#include "server/broker/disks/disk_commands.h"
#include "server/broker/loop/core_loop.h"

namespace andyx::server {
namespace {

// A client's request stays open meanwhile, so this must be well below its timeout.
constexpr std::uint64_t kAwaitDeletionsMs = 5'000;
constexpr std::uint64_t kPollDeletionsMs = 200;

// Serves one request on the loop `here`. The calls in flight keep it alive.
class ErasureRequest : public std::enable_shared_from_this<ErasureRequest> {
 public:
  ErasureRequest(CoreLoop& here, NodeId only, Done<ClusterErasureState> done)
      : here_(here),
        done_(std::move(done)),
        deadline_ms_(here.net_loop().now_ms() + kAwaitDeletionsMs) {
    available_.insert(here.node_id());
    for (const NodeRecord& record : here.image().nodes) available_.insert(record.id);
    for (const NodeId node : available_) {
      if (only == 0 || node == only) state_.nodes.try_emplace(node);
    }
  }

  // Starts the passes once the selected nodes have applied all deletions. It asks the other nodes
  // too, because they may be the mains.
  void await_deletions() {
    ask_each(here_, kDeletionsCall, {available_.begin(), available_.end()}, {},
             [self = shared_from_this()](const Responses<AppliedDeletions>& all) {
               self->check_deletions(all);
             });
  }

  // Responds with the states of the selected nodes.
  void collect_states(bool start) {
    std::vector<NodeId> nodes;
    for (const auto& [node, known] : state_.nodes) {
      if (available_.contains(node)) nodes.push_back(node);
    }
    ask_each(here_, kErasureCall, nodes, start,
             [self = shared_from_this()](Responses<NodeErasureState> all) {
               for (auto& [node, reported] : all) self->add_state(node, std::move(reported));
               self->done_(self->state_);
             });
  }

 private:
  void set_unavailable(NodeId node, const Error& error) {
    available_.erase(node);
    const auto selected = state_.nodes.find(node);
    if (selected == state_.nodes.end()) return;
    selected->second.note = "the node is unavailable: " + error.message;
    deadline_ms_ = 0;  // Waiting for the others cannot make the erasure complete.
  }

  void check_deletions(const Responses<AppliedDeletions>& all) {
    for (const auto& [node, applied] : all) {
      if (applied) {
        required_.add(node, *applied);
        continue;
      }
      set_unavailable(node, applied.error());
    }
    bool behind = false;
    for (const auto& [node, applied] : all) {
      if (!applied || !state_.nodes.contains(node)) continue;
      const std::string missing = required_.missing(*applied, here_.image());
      state_.nodes[node].note =
          missing.empty() ? "" : "the node may not have applied all deletions: " + missing;
      behind = behind || !missing.empty();
    }
    if (!behind || here_.net_loop().now_ms() >= deadline_ms_) return collect_states(true);
    here_.run_later(kPollDeletionsMs, [self = shared_from_this()] { self->await_deletions(); });
  }

  void add_state(NodeId node, Result<NodeErasureState> reported) {
    assert(state_.nodes.contains(node));
    if (!reported) return set_unavailable(node, reported.error());
    NodeErasureState& known = state_.nodes[node];
    if (reported->note.empty()) reported->note = known.note;
    known = std::move(*reported);
  }

  CoreLoop& here_;
  Done<ClusterErasureState> done_;
  std::uint64_t deadline_ms_;
  std::set<NodeId> available_;  // the nodes to which no call has failed
  ClusterErasureState state_;   // has an entry for each selected node
  RequiredDeletions required_;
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

NodeErasureState erasure_here(const Node& node, bool start) {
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

}  // namespace andyx::server
