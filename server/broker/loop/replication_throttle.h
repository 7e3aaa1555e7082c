// The replication throttle of one node, as leader or as follower. It applies to new replicas (with
// the move rate) and to those that their topic lists as throttled (with Kafka's rates), but only
// while no commit waits for them.
//
// Thread: any core loop. Owned by Node.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/base/ids.h"

namespace andyx::server {

class CoreLoop;
struct Topic;

class ReplicationThrottle {
 public:
  static constexpr std::uint64_t kRetryMs = 100;

  explicit ReplicationThrottle(std::string_view role);

  // Returns the bytes per second, or 0 if the partition's follower `replica` is not throttled.
  std::uint64_t rate_for(CoreLoop& loop, PartitionId id, NodeId replica) const;
  bool is_exceeded() const;
  void charge(std::size_t bytes, std::uint64_t rate);

 private:
  std::uint64_t kafka_rate(CoreLoop& loop, const Topic& topic, std::uint32_t index) const;

  const std::string rate_key_, replicas_setting_;
  std::atomic<std::uint64_t> paid_us_{0};
};

}  // namespace andyx::server
