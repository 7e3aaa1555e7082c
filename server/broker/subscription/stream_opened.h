// The position of a subscription on a partition when a stream is opened, and the stream's terms.
// A value.
#pragma once

#include <cstdint>
#include <vector>

#include "protocol/base/ids.h"
#include "server/core/base/range_map.h"

namespace andyx::server {

struct StreamOpened {
  Offset floor = 0, committed = 0;
  bool pipelined = false;
  std::uint32_t ack_timeout_ms = 0;        // in effect; 0: none
  std::uint32_t max_unconfirmed_acks = 0;  // in effect; 0: the stream is not pipelined
  bool takes_claims = false;
  std::vector<OffsetRange> lost_claims{}, finished_claims{}, invalid_claims{};
  std::uint32_t lock_limit_ms = 0;
};

}  // namespace andyx::server
