// What an operator asks about the cluster. The controller knows most, so other nodes pass the
// question on to it, once.
//
// Called on the session's loop, where all callbacks are called, too.
#pragma once

#include <functional>
#include <memory>

#include "server/api/admission.h"
#include "server/broker/loop/node.h"
#include "server/cluster/cluster_controller.h"
#include "server/core/cluster/cluster_problems.h"
#include "server/core/cluster/cluster_status.h"
#include "server/core/cluster/safe_to_stop.h"

namespace andyx::server {

// As this node knows it.
struct ClusterOverview {
  std::shared_ptr<const Image> image;
  ClusterController::Members members;  // of the Raft group; empty: this node runs no peer
  ClusterFacts facts;
  ClusterSummary summary;
  ClusterCore::Evenness evenness;
  ControllerEpoch epoch = 0;
  std::uint32_t moving = 0;    // copies
  std::string metadata_store;  // where they are, and what that is worth; empty: not known
};

// Calls `relayed` with the ClusterStatusReply of the controller if that is another node and
// responds, and otherwise `here`. What comes from a node is not passed on again.
void look_at_cluster(Admitted<Action::kClusterStatus> admitted,
                     std::move_only_function<void(const NodeFrame&)> relayed,
                     std::move_only_function<void(const ClusterOverview&)> here);
// Does the same for the server itself.
void find_cluster_condition(CoreLoop& loop,
                            std::move_only_function<void(const ClusterCondition&)> done);
// The only error is kUnknownNode.
void advise_stop(Admitted<Action::kSafeToStop> admitted, NodeId node, Done<SafeToStop> done);

}  // namespace andyx::server
