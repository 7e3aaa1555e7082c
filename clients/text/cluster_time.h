// The time that a program's relative times, such as +3m, refer to.
#pragma once

#include <memory>

#include "clients/cpp/src/cluster_clock.h"

namespace andyx::tools {

// The clock of the cluster that the program has connected to, or null. Set it before other threads
// parse times.
inline std::shared_ptr<const client::ClusterClock>& connected_clock() {
  static std::shared_ptr<const client::ClusterClock> clock;
  return clock;
}

// Returns the time of that cluster, or else of this process. Any thread.
inline TimeUs cluster_time_us() {
  const auto& clock = connected_clock();
  return clock ? clock->now_us() : net::wall_time_us();
}

}  // namespace andyx::tools
