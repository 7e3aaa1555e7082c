#include "server/broker/loop/replication_throttle.h"

#include <fmt/format.h>

#include <algorithm>

#include "server/broker/loop/core_loop.h"
#include "server/core/metadata/cluster_scope.h"

namespace andyx::server {

ReplicationThrottle::ReplicationThrottle(std::string_view role)
    : rate_key_(fmt::format("{}.replication.throttled.rate", role)),
      replicas_setting_(
          fmt::format("{}{}.replication.throttled.replicas", setting::kKafkaPrefix, role)) {}

std::uint64_t ReplicationThrottle::rate_for(CoreLoop& loop, PartitionId id, NodeId replica) const {
  const Image& image = loop.image();
  const PartitionRef* const ref = image.loads.replicas_of(loop.node_id()).find(id);
  if (ref == nullptr) return 0;
  if (const std::uint64_t rate = kafka_rate(loop, *image.find_topic(ref->topic), ref->index);
      rate != 0)
    return rate;
  return image.partition(*ref).joining == replica ? move_rate(image) : 0;
}

std::uint64_t ReplicationThrottle::kafka_rate(CoreLoop& loop, const Topic& topic,
                                              std::uint32_t index) const {
  const NodeId self = loop.node().config.node_id;
  const auto& of_topic = topic.own.values;
  const auto listed = of_topic.find(replicas_setting_);
  if (listed == of_topic.end() ||
      (listed->second != "*" &&
       !fmt::format(",{},", listed->second).contains(fmt::format(",{}:{},", index, self))))
    return 0;
  const auto& of_cluster = cluster_settings(loop.image()).values;
  auto rate = of_cluster.find(broker_setting(self, rate_key_));
  if (rate == of_cluster.end()) rate = of_cluster.find(broker_setting(0, rate_key_));
  return rate == of_cluster.end() ? 0 : std::max<std::uint64_t>(number_of(rate->second), 1);
}

bool ReplicationThrottle::is_exceeded() const { return paid_us_ > net::monotonic_ns() / 1'000; }

// The debt is limited, so that a higher rate takes effect soon.
void ReplicationThrottle::charge(std::size_t bytes, std::uint64_t rate) {
  constexpr std::uint64_t kMaxDebtUs = 20'000'000, kMaxCreditUs = 2 * kRetryMs * 1'000;
  if (rate == 0) return;
  const std::uint64_t now_us = net::monotonic_ns() / 1'000;
  std::uint64_t before = paid_us_, after = 0;
  do {
    after = std::max(before, now_us - std::min(now_us, kMaxCreditUs)) + bytes * 1'000'000 / rate;
  } while (!paid_us_.compare_exchange_weak(before, std::min(after, now_us + kMaxDebtUs)));
}

}  // namespace andyx::server
