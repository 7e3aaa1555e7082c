#include "server/api/operate.h"

#include <algorithm>
#include <cassert>
#include <memory>
#include <utility>

#include "server/base/log.h"
#include "server/broker/calls/follow.h"
#include "server/broker/loop/core_loop.h"
#include "server/cluster/introductions.h"
#include "server/core/cluster/cluster_status.h"
#include "server/core/metadata/cluster_scope.h"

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

template <typename Command>
void propose_commands(const Admission& admitted, CommandList<Command> changes) {
  std::vector<Proposed> proposed;
  proposed.reserve(changes.size());
  for (auto& [command, done] : changes) proposed.push_back({std::move(command), std::move(done)});
  propose_all(admitted.loop(), std::move(proposed));
}

struct PendingReplacement {
  NodeId node = 0;
  std::uint64_t deadline_ms = 0;
  StatusDone done;
};

// The voters must first elect a controller, which then lists the node as online for one session.
void replace_when_offline(CoreLoop& here, const std::shared_ptr<PendingReplacement>& pending) {
  constexpr std::uint64_t kReplaceAgainMs = 250;
  const bool is_last = net::boottime_ms() >= pending->deadline_ms;
  const auto try_again = [&here, pending] {
    here.run_later(kReplaceAgainMs, [&here, pending] { replace_when_offline(here, pending); });
  };
  if (here.node().introductions->card().has_controller) {
    return propose(here, AllowReplacementCommand{pending->node, true},
                   [&here, pending, is_last, try_again](Status status) {
                     if (status || is_last || status.error().code != ErrorCode::kBadArgument)
                       return pending->done(std::move(status));
                     here.net_loop().post(try_again);
                   });
  }
  if (!is_last) return try_again();
  pending->done(fail(ErrorCode::kNoController,
                     "no controller was elected without node " + std::to_string(pending->node),
                     "Check that a majority of the metadata voters is running, and try again."));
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

void demote_node(Admitted<Action::kClusterDemote> admitted, NodeId node, bool on, StatusDone done) {
  propose(admitted.loop(), DemoteNodeCommand{.node_id = node, .on = on}, std::move(done));
}

void allow_replacement(Admitted<Action::kClusterReplace> admitted, NodeId node,
                       bool accept_data_loss, StatusDone done) {
  constexpr std::uint64_t kElectionAndSessionMs = 12'000;
  CoreLoop& here = admitted.loop();
  Introductions* const introductions = here.node().introductions;
  const bool has_controller = introductions == nullptr || introductions->card().has_controller;
  const auto awaited = has_controller ? std::vector<NodeId>{} : introductions->awaited_voters();
  if (!awaited.empty()) {
    Error why = awaited_voters_error(awaited);
    if (!std::ranges::contains(awaited, node)) return done(std::unexpected(std::move(why)));
    if (!accept_data_loss) {
      return done(fail(ErrorCode::kDataLoss,
                       why.message + ". Without node " + std::to_string(node) +
                           ", these changes and the messages that only it has can be lost",
                       why.specific_remedy));
    }
  }
  if (has_controller || !accept_data_loss)
    return propose(here, AllowReplacementCommand{node, accept_data_loss}, std::move(done));
  log::warn("an operator has accepted the loss of a node while there is no controller",
            {{"node", node}});
  const std::uint64_t now_ms = net::boottime_ms();
  introductions->with_voter_wait([&](VoterWait& wait) { wait.give_up(node, now_ms); });
  const auto patience_ms = here.node().config.failure_timeout.scale(kElectionAndSessionMs);
  replace_when_offline(
      here, std::make_shared<PendingReplacement>(node, now_ms + patience_ms, std::move(done)));
}

void pause_balancing(Admitted<Action::kClusterBalance> admitted, bool paused, StatusDone done) {
  propose(admitted.loop(), PauseBalancingCommand{.on = paused}, std::move(done));
}

void set_move_rate(Admitted<Action::kClusterBalance> admitted, std::uint64_t rate,
                   StatusDone done) {
  if (rate != 0 && rate < 1'000'000)
    return done(fail(ErrorCode::kBadArgument, "the move rate must be at least 1 MB per second",
                     "Specify a higher rate, or 0 for no limit."));
  ConfigureClusterCommand command;
  command.config.settings = {
      {broker_setting(0, kMoveRateConfig), rate == 0 ? "" : std::to_string(rate)}};
  propose(admitted.loop(), std::move(command), std::move(done));
}

void move_partition(Admitted<Action::kPartitionMove> admitted, PartitionMove move,
                    StatusDone done) {
  change_partition(admitted, std::move(move), std::move(done));
}

void elect_main(Admitted<Action::kPartitionElect> admitted, PartitionElect election,
                StatusDone done) {
  change_partition(admitted, std::move(election), std::move(done));
}

void assign_replicas(const Admitted<Action::kPartitionMove>& admitted,
                     CommandList<AssignReplicasCommand> changes) {
  propose_commands(admitted, std::move(changes));
}

void elect_mains(const Admitted<Action::kPartitionElect>& admitted,
                 CommandList<ElectMainCommand> changes) {
  propose_commands(admitted, std::move(changes));
}

void set_client_quotas(const Admitted<Action::kSettingsSet>& admitted,
                       CommandList<SetClientQuotasCommand> changes) {
  assert(admitted.resource().path == kClusterPath);
  propose_commands(admitted, std::move(changes));
}

void configure_cluster(const Admitted<Action::kSettingsSet>& admitted, TopicConfigChange change,
                       StatusDone done) {
  assert(admitted.resource().path == kClusterPath);
  propose(admitted.loop(), ConfigureClusterCommand{std::move(change)}, std::move(done));
}

}  // namespace andyx::server
