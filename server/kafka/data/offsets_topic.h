// Reads the topic __consumer_offsets (see names.h). Only on the connection's loop.
#pragma once

#include <functional>

#include "server/api/groups.h"
#include "server/kafka/exchange.h"

namespace andyx::server::kafka {

struct OffsetsBatch {
  wire::ErrorCode error{};
  std::int64_t start = -1, end = -1;
  SharedBytes records{};  // one Kafka batch, or nothing
};
// Calls `done` on the connection's loop, possibly immediately.
void read_offsets_topic(const ExchangePtr& exchange, std::int32_t partition, OffsetsRead wanted,
                        std::move_only_function<void(OffsetsBatch)> done);

}  // namespace andyx::server::kafka
