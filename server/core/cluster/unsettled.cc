#include "server/core/cluster/unsettled.h"

#include <algorithm>
#include <utility>

#include "protocol/base/limits.h"

namespace andyx::server {

void Unsettled::update(std::shared_ptr<const Image> image) {
  const auto before = std::exchange(image_, std::move(image));
  if (!image_->nodes.is_same_as(before->nodes)) {
    if (update_zones() || before->nodes.empty()) {
      moving_.clear();
      waiting_.clear();
      endangered_ = {};
      for (const Topic& topic : image_->topics_by_id) examine_topic(nullptr, &topic);
      return;
    }
    examine_nodes(*before);
  }
  decltype(Image::topics_by_id)::each_difference(
      before->topics_by_id, image_->topics_by_id,
      [this](const auto& was, const auto& is) { examine_topic(was.get(), is.get()); });
}

// Returns true if the best possible spread of a partition may have changed.
bool Unsettled::update_zones() {
  zones_ = ZoneMap(*image_);
  leaving_.clear();
  samples_.clear();
  const auto before = std::exchange(samples_per_zone_, {});
  for (const NodeRecord& node : image_->nodes) {
    if (leaving(node)) {
      leaving_.insert(node.id);
    } else if (!zones_.empty() && samples_per_zone_[node.zone] < limits::kMaxReplicationFactor) {
      ++samples_per_zone_[node.zone];
      samples_.push_back(node.id);
    }
  }
  return samples_per_zone_ != before;
}

void Unsettled::examine_nodes(const Image& before) {
  decltype(Image::nodes)::each_difference(
      before.nodes, image_->nodes, [this](const auto& was, const auto& is) {
        if (!was || !is || (leaving(*was) == leaving(*is) && was->zone == is->zone)) return;
        for (const PartitionRef& ref : image_->loads.replicas_of(is->id).list())
          examine(*image_->find_topic(ref.topic), image_->partition(ref));
      });
}

void Unsettled::examine_topic(const Topic* before, const Topic* topic) {
  if (topic == nullptr) {
    const auto erase_from = [before](std::set<PartitionRef>& set) {
      set.erase(set.lower_bound({.topic = before->id}), set.lower_bound({.topic = before->id + 1}));
    };
    erase_from(moving_);
    erase_from(waiting_);
    std::ranges::for_each(endangered_, erase_from);
  } else if (before == nullptr || before->replication_factor != topic->replication_factor) {
    for (const PartitionRecord& partition : topic->partitions()) examine(*topic, partition);
  } else {
    PartitionList::each_difference(before->partitions(), topic->partitions(),
                                   [&](const PartitionRecord*, const PartitionRecord* partition) {
                                     examine(*topic, *partition);
                                   });
  }
}

void Unsettled::examine(const Topic& topic, const PartitionRecord& partition) {
  const PartitionRef ref{topic.id, partition.index, partition.partition_id};
  moving_.erase(ref);
  waiting_.erase(ref);
  for (auto& set : endangered_) set.erase(ref);
  if (partition.joining != 0 || partition.moving_from != 0) {
    moving_.insert(ref);
  } else if (!is_settled(topic, partition)) {
    waiting_.insert(ref);
    if (const std::size_t rank = danger_rank(topic, partition); rank != kNotEndangered)
      endangered_[rank].insert(ref);
  }
}

bool Unsettled::is_settled(const Topic& topic, const PartitionRecord& partition) const {
  const std::size_t synchronous = partition.replicas.size() - partition.observers.size();
  if (partition.main == 0 || partition.is_reassigning() || (topic.async && synchronous > 1))
    return false;
  if ((topic.async ? partition.replicas.size() : synchronous) != topic.wanted_replicas(partition))
    return false;
  if (std::ranges::any_of(partition.replicas,
                          [this](NodeId node) { return leaving_.contains(node); }))
    return false;
  if (!partition.assigned.empty()) return partition.assigned.front() == partition.main;
  return zones_.empty() || !zones_.can_improve(counted_replicas(topic, partition), samples_);
}

std::vector<PartitionRef> Unsettled::next_waiting(std::size_t count) {
  const bool all_fit = waiting_.size() <= count;
  std::vector<PartitionRef> next;
  for (const auto& set : endangered_) {
    for (auto at = set.begin(); at != set.end() && (all_fit || next.size() < count / 2); ++at)
      next.push_back(*at);
  }
  const std::set<PartitionRef> taken(next.begin(), next.end());
  auto at = all_fit ? waiting_.begin() : waiting_.upper_bound(turn_);
  for (; next.size() < std::min(count, waiting_.size()); ++at) {
    if (at == waiting_.end()) at = waiting_.begin();
    if (!all_fit) turn_ = *at;
    if (!taken.contains(*at)) next.push_back(*at);
  }
  return next;
}

}  // namespace andyx::server
