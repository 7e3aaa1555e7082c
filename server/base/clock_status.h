// What a node knows about its wall clock. ClockWatch writes it, and any thread can read it.
#pragma once

#include <atomic>

#include "protocol/base/ids.h"

namespace andyx::server {

struct ClockStatus {
  // While this is false, the node has not compared its clock with the others yet, so nothing
  // expires.
  std::atomic<bool> is_trusted{true};
  // How far the clock is ahead of the other nodes, or 0 if it is within the tolerance.
  std::atomic<TimeUs> error_us{0};
};

}  // namespace andyx::server
