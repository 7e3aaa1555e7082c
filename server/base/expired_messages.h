// The recent losses through retention of the partitions that this node leads. Each partition stores
// its own in its cursor log, so that it survives restarts and failovers.
//
// Thread: any. Owned by Node.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <utility>

#include "server/core/base/retention_loss.h"
#include "server/core/cluster/problem.h"

namespace andyx::server {

// Returns whether the topic's problem has been accepted since the latest deletion of this loss.
bool is_retention_loss_accepted(const Image& image, const Topic& topic, const RetentionLoss& loss);

class ExpiredMessages {
 public:
  void set(TopicId topic, std::uint32_t partition, RetentionLoss loss);
  // Returns a problem for each topic with a loss that has not been accepted. It also removes the
  // entries that have ended, and those of deleted topics, which bounds the size.
  Problems list(const Image& image, NodeId self);
  // Returns the messages of all problems in the latest list.
  std::uint64_t of_last_day() const;

 private:
  mutable std::mutex mutex_;
  std::map<std::pair<TopicId, std::uint32_t>, RetentionLoss> losses_;
  std::uint64_t listed_messages_ = 0;
};

}  // namespace andyx::server
