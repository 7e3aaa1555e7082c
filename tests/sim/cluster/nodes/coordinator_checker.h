// Checks that the successive coordinators of a subscription never use the same attach epoch.
// Partitions rely on these epochs to reject former consumers.
#pragma once

#include <map>
#include <utility>

#include "tests/sim/cluster/nodes/cluster.h"

namespace andyx::simulation {

class CoordinatorChecker {
 public:
  // Checks the present state. It does not wait.
  void check(Cluster& cluster);

 private:
  std::map<std::pair<SubscriptionId, std::uint64_t>, MainEpoch> attached_in_;
};

}  // namespace andyx::simulation
