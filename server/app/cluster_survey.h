// Examines a running cluster from outside, with the connections that a restarted node would open.
// It uses only requests that the previous release supports. Each call blocks for some seconds at
// most; any thread.
#pragma once

#include <optional>
#include <vector>

#include "server/app/change_verdict.h"
#include "server/cluster/node_links.h"
#include "server/core/metadata/feature_level.h"

namespace andyx::server {

// Asks the nodes at `addresses`, and then all members that they list, with the TLS settings and the
// credentials in `options`.
ClusterSurvey survey_cluster(const NodeLinksOptions& options, std::vector<net::Address> addresses);

// Returns the level of the cluster that the node at `address` serves, or nothing if it does not
// say.
std::optional<FeatureLevel> ask_feature_level(const NodeLinksOptions& options,
                                              const net::Address& address);

// Asks the controller of the survey. Without a response, the node is not safe to stop.
SafeToStop ask_safe_to_stop(const NodeLinksOptions& options, const ClusterSurvey& survey,
                            NodeId node);

}  // namespace andyx::server
