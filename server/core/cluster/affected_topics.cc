#include "server/core/cluster/affected_topics.h"

#include <algorithm>
#include <utility>

#include "server/core/metadata/given_up.h"

namespace andyx::server {

TopicCondition& TopicCondition::operator+=(const TopicCondition& other) {
  without_main += other.without_main;
  below_min_in_sync += other.below_min_in_sync;
  under_replicated += other.under_replicated;
  discarded += other.discarded;
  return *this;
}

TopicCondition& TopicCondition::operator-=(const TopicCondition& other) {
  without_main -= other.without_main;
  below_min_in_sync -= other.below_min_in_sync;
  under_replicated -= other.under_replicated;
  discarded -= other.discarded;
  return *this;
}

std::size_t count_broker_nodes(const Image& image) {
  std::size_t count = 0;
  for (const NodeRecord& node : image.nodes) count += (node.roles & kBrokerRole) != 0 ? 1 : 0;
  return count;
}

TopicCondition partition_condition(const Topic& topic, const PartitionRecord& partition,
                                   std::size_t brokers) {
  // A wanted replica is not missing if there is no node for it.
  const std::size_t wanted = std::min<std::size_t>(topic.wanted_replicas(partition), brokers);
  const std::size_t in_sync = partition.in_sync.size();
  const bool lacks_replicas =
      in_sync == 0 || (topic.async ? partition.replicas.size() : in_sync) < wanted;
  return {.without_main = partition.main == 0 ? 1U : 0U,
          .below_min_in_sync = partition.main != 0 && in_sync < partition.min_in_sync ? 1U : 0U,
          .under_replicated = lacks_replicas ? 1U : 0U,
          .discarded = partition.discarded.count()};
}

const TopicConditions& AffectedTopics::update(const Image& image) {
  if (const std::size_t brokers = count_broker_nodes(image); brokers != brokers_) {
    *this = {};
    brokers_ = brokers;
  }
  const auto before = std::exchange(topics_, image.topics_by_id);
  decltype(topics_)::each_difference(before, topics_, [this](const auto& was, const auto& is) {
    if (is)
      examine_topic(was.get(), *is);
    else
      conditions_.erase(was->id);
  });
  return conditions_;
}

void AffectedTopics::examine_topic(const Topic* before, const Topic& topic) {
  const auto known = conditions_.extract(topic.id);
  TopicCondition sum;
  if (before == nullptr || before->replication_factor != topic.replication_factor ||
      before->async != topic.async) {
    for (const PartitionRecord& partition : topic.partitions())
      sum += partition_condition(topic, partition, brokers_);
  } else {
    if (known) sum = known.mapped();
    PartitionList::each_difference(before->partitions(), topic.partitions(),
                                   [&](const PartitionRecord* was, const PartitionRecord* is) {
                                     if (was != nullptr)
                                       sum -= partition_condition(topic, *was, brokers_);
                                     if (is != nullptr)
                                       sum += partition_condition(topic, *is, brokers_);
                                   });
  }
  sum.given_up_us = given_up_us(topic);
  if (sum != TopicCondition{}) conditions_.emplace(topic.id, sum);
}

}  // namespace andyx::server
