#include "server/broker/loop/topic_counters.h"

#include <utility>

namespace andyx::server {

TopicCounts& TopicCounts::operator+=(const TopicCounts& other) {
  traffic += other.traffic;
  expired_dead_letters += other.expired_dead_letters;
  schema_rejections += other.schema_rejections;
  key_reads += other.key_reads;
  failed_conditions += other.failed_conditions;
  for (const auto& [id, counts] : other.subscriptions) {
    SubscriptionCounts& sum = subscriptions[id];
    sum.redelivered += counts.redelivered;
    sum.dead_lettered += counts.dead_lettered;
    sum.expired += counts.expired;
    sum.filtered += counts.filtered;
    sum.ttl_expired += counts.ttl_expired;
  }
  for (const auto& [name, partitions] : other.expired_by_group)
    expired_by_group[name].insert(partitions.begin(), partitions.end());
  return *this;
}

void TopicCounters::drop_deleted(const Image& image) {
  if (std::exchange(checked_position_, image.position) == image.position) return;
  std::erase_if(topics_, [&](const auto& entry) { return !image.find_topic(entry.first); });
  for (auto& [id, counts] : topics_) {
    if (counts.subscriptions.empty()) continue;
    std::map<SubscriptionId, SubscriptionCounts> kept;
    for (const SubscriptionRecord& subscription : image.find_topic(id)->subscriptions)
      kept.insert(counts.subscriptions.extract(subscription.id));
    counts.subscriptions = std::move(kept);
  }
}

}  // namespace andyx::server
