// How a partition keeps its deduplication window within its share of the node's memory.
#include "server/broker/memory/memory_governor.h"
#include "server/broker/replica/partition.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {

void Partition::limit_message_ids() {
  DedupWindow& window = core_.dedup();
  if (window.size() == 0 && dedup_share_.is_empty()) return;
  Node& node = loop_.node();
  // An idle partition would keep its share until the next call of expire_producers().
  if (node.clock.is_trusted && core_.durable_offset() == core_.end_offset())
    window.expire(net::wall_time_us());
  const std::size_t allowed =
      dedup_share_.resize(node.governor->dedup_memory(), topic_->name.tenant, window.size());
  const TimeUs now_us = std::max(net::wall_time_us(), core_.last_append_time_us());
  const auto [count, youngest_age_ms] = window.shrink(allowed, now_us);
  if (count == 0) return;
  node.incidents.add({.code = problems::kMessageIdsForgotten.code,
                      .topic = topic_id_,
                      .cause = node.config.node_id,
                      .count = count,
                      .number = youngest_age_ms});
}

}  // namespace andyx::server
