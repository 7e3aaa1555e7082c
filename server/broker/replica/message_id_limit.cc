// How a partition keeps its deduplication window within its share of the node's memory.
#include <fmt/format.h>

#include "server/broker/memory/memory_governor.h"
#include "server/broker/replica/partition.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {

void Partition::limit_message_ids() {
  DedupWindow& window = core_.dedup();
  if (window.size() <= limits::kGuaranteedDedupIds && dedup_share_.is_empty()) return;
  Node& node = loop_.node();
  // An idle partition would keep its share until the next call of expire_producers().
  if (node.clock.is_trusted && core_.durable_offset() == core_.end_offset())
    window.expire(net::wall_time_us());
  const std::size_t allowed =
      dedup_share_.resize(node.governor->dedup_memory(), topic_->name.tenant, window.size());
  const TimeUs now_us = std::max(net::wall_time_us(), core_.last_append_time_us());
  const auto [count, youngest_age_ms] = window.shrink(allowed, now_us);
  if (count == 0) return;
  const auto describe = [id = node.config.node_id, age_ms = youngest_age_ms](
                            const Topic& topic, std::uint64_t total) -> std::optional<Problem> {
    if (topic.effective.dedup_window_ms <= age_ms) return std::nullopt;
    Problem found{
        problems::kMessageIdsForgotten,
        fmt::format(
            "node {} has forgotten {} message ids of topic {} early, the last after {} ms, although dedup-window-ms is {}",
            id, total, topic.name.path(), age_ms, topic.effective.dedup_window_ms)};
    found.nodes = {id};
    found.messages = total;
    return found;
  };
  node.incidents.add({.code = problems::kMessageIdsForgotten.code,
                      .topic = topic_id_,
                      .count = count,
                      .describe = describe});
}

}  // namespace andyx::server
