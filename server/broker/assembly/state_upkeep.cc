#include "server/broker/assembly/state_upkeep.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <string>
#include <utility>

#include "server/broker/assembly/broker_loop.h"
#include "server/broker/memory/memory_governor.h"
#include "server/broker/replica/lost_return.h"
#include "server/broker/replica/mirror_problems.h"
#include "server/broker/replica/partition.h"
#include "server/broker/schemas/node_schemas.h"

namespace andyx::server {

void StateUpkeep::every_second() {
  constexpr std::uint64_t kReportEverySeconds = 10;
  if (loop_.draining()) return;
  expire_producers();
  if (Node& node = loop_.node(); loop_.index() == 0 && node.schemas)
    node.governor->set_schema_bytes(schemas_of(loop_.image()).bytes +
                                    node.schemas->cache().parser().bytes());
  loop_.node().problems->report("work " + std::to_string(loop_.index()),
                                loop_.pending_work().find_stalled(loop_));
  if (seconds_++ % kReportEverySeconds != 0) return;
  report_partitions();
  if (loop_.index() != 0) return;
  report_metadata();
  loop_.node().problems->report("configurations", ignored_configs_.update(loop_.image_pointer()));
}

void StateUpkeep::expire_producers() {
  constexpr TimeUs kExpireEveryUs = 600'000'000;
  const TimeUs now_us = net::wall_time_us();
  if (std::abs(now_us - expired_at_us_) < kExpireEveryUs || !loop_.node().clock.is_trusted) return;
  expired_at_us_ = now_us;
  for (const auto& [id, partition] : loop_.partitions()) partition->expire_producers(now_us);
}

void StateUpkeep::report_partitions() {
  struct Largest {
    std::size_t subscriptions = 0, named_producers = 0, producers = 0;
  };
  std::map<std::string_view, Largest> tenants;
  Problems losses, mirrors;
  for (const auto& [id, partition] : loop_.partitions()) {
    const Topic& topic = partition->topic();
    partition->limit_message_ids();
    if (partition->is_main() && partition->lost_messages().count() > 0)
      losses.push_back(
          loss_problem(topic, id, partition->index(), partition->lost_messages().count()));
    if (!partition->is_main() || topic.internal()) continue;
    add_mirror_problems(*partition, mirrors);
    Largest& largest = tenants[topic.name.tenant];
    largest.subscriptions = std::max(largest.subscriptions, topic.subscriptions.size());
    largest.named_producers = std::max(largest.named_producers, topic.producers.size());
    largest.producers = std::max(largest.producers, partition->core().producers().size());
  }
  loop_.node().problems->report("losses " + std::to_string(loop_.index()), std::move(losses));
  loop_.node().problems->report("mirrors " + std::to_string(loop_.index()), std::move(mirrors));
  std::vector<LimitUse> uses;
  for (const auto& [name, largest] : tenants) {
    const std::string tenant(name);
    uses.push_back({LimitKind::kTopicSubscriptions, tenant, largest.subscriptions,
                    limits::kMaxSubscriptionsPerTopic});
    uses.push_back({LimitKind::kTopicNamedProducers, tenant, largest.named_producers,
                    limits::kMaxNamedProducersPerTopic});
    uses.push_back({LimitKind::kPartitionProducers, tenant, largest.producers,
                    limits::kMaxProducersPerPartition});
  }
  std::erase_if(uses, [](const LimitUse& use) { return use.used == 0; });
  loop_.node().limit_monitor.report(LimitMonitor::Source::kLoop, loop_.index(), std::move(uses));
}

void StateUpkeep::report_metadata() {
  Node& node = loop_.node();
  if (node.controller != nullptr && node.controller->leading())
    metadata_.update(loop_.image_pointer());
  else
    metadata_ = {};
  node.limit_monitor.report(LimitMonitor::Source::kMetadata, 0, metadata_.report());
}

}  // namespace andyx::server
