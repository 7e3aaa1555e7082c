#include "server/api/operate.h"

#include <utility>

#include "server/base/log.h"
#include "server/broker/follow.h"
#include "server/core/cluster/cluster_status.h"

namespace andyx::server {
namespace {

template <typename Change>
void change_partition(const Admission& admitted, Change change, StatusDone done) {
  // The partitions of the hidden group topic can be moved, and may need an election too.
  const std::string_view path = admitted.resource().path;
  auto topic = path == group_topic_name().path() ? group_topic_name() : TopicName::parse(path);
  if (!topic) return done(std::unexpected(topic.error()));
  if (change.to == 0) {
    return done(fail(ErrorCode::kBadArgument, "no target node was specified",
                     "Specify the id of a node. Node ids start at 1."));
  }
  change.topic = std::move(*topic);
  propose(admitted.loop(), std::move(change), std::move(done));
}

}  // namespace

void remove_node(Admitted<Action::kClusterRemove> admitted, NodeId node, StatusDone done) {
  propose(admitted.loop(), RemoveNodeCommand{.node_id = node}, std::move(done));
}

void drain_node(Admitted<Action::kClusterDrain> admitted, NodeId node, bool on, StatusDone done) {
  if (const std::string why = on ? why_not_emptied(admitted.image(), node) : ""; !why.empty())
    log::warn("a node was marked for draining, but " + why, {{"node", node}});
  propose(admitted.loop(), DrainNodeCommand{.node_id = node, .on = on}, std::move(done));
}

void allow_replacement(Admitted<Action::kClusterReplace> admitted, NodeId node,
                       bool accept_data_loss, StatusDone done) {
  propose(admitted.loop(), AllowReplacementCommand{node, accept_data_loss}, std::move(done));
}

void pause_balancing(Admitted<Action::kClusterBalance> admitted, bool paused, StatusDone done) {
  propose(admitted.loop(), PauseBalancingCommand{.on = paused}, std::move(done));
}

void move_partition(Admitted<Action::kPartitionMove> admitted, PartitionMove move,
                    StatusDone done) {
  change_partition(admitted, std::move(move), std::move(done));
}

void elect_main(Admitted<Action::kPartitionElect> admitted, PartitionElect election,
                StatusDone done) {
  change_partition(admitted, std::move(election), std::move(done));
}

}  // namespace andyx::server
