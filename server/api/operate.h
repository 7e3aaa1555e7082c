// What an operator changes about the cluster. `done` is called on the session's loop when all nodes
// know the change, or on the control loop if the controller rejects it.
#pragma once

#include "server/api/admission.h"
#include "server/metadata/controller.h"
#include "server/runtime/done.h"

namespace andyx::server {

void remove_node(Admitted<Action::kClusterRemove> admitted, NodeId node, StatusDone done);
void drain_node(Admitted<Action::kClusterDrain> admitted, NodeId node, bool on, StatusDone done);
// For the node 0, it turns automatic demotion on or off.
void demote_node(Admitted<Action::kClusterDemote> admitted, NodeId node, bool on, StatusDone done);
// If there is no controller, accepting the loss first ends the wait of the voters for that node.
void allow_replacement(Admitted<Action::kClusterReplace> admitted, NodeId node,
                       bool accept_data_loss, StatusDone done);
void pause_balancing(Admitted<Action::kClusterBalance> admitted, bool paused, StatusDone done);
// The rate is in bytes per second, and 0 removes the limit.
void set_move_rate(Admitted<Action::kClusterBalance> admitted, std::uint64_t rate, StatusDone done);
// The topic in `move` or `election` is taken from the token.
void move_partition(Admitted<Action::kPartitionMove> admitted, PartitionMove move, StatusDone done);
void elect_main(Admitted<Action::kPartitionElect> admitted, PartitionElect election,
                StatusDone done);

// Each of these changes succeeds or fails on its own.
template <typename Command>
using CommandList = std::vector<std::pair<Command, StatusDone>>;
void assign_replicas(const Admitted<Action::kPartitionMove>& admitted,
                     CommandList<AssignReplicasCommand> changes);
void elect_mains(const Admitted<Action::kPartitionElect>& admitted,
                 CommandList<ElectMainCommand> changes);

// The token must name kClusterPath.
void set_client_quotas(const Admitted<Action::kSettingsSet>& admitted,
                       CommandList<SetClientQuotasCommand> changes);
void configure_cluster(const Admitted<Action::kSettingsSet>& admitted, TopicConfigChange change,
                       StatusDone done);

}  // namespace andyx::server
