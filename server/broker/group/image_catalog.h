// The metadata as the coordinators of groups see it. Immutable; any thread.
#pragma once

#include <memory>
#include <utility>

#include "server/core/group/group_catalog.h"
#include "server/core/metadata/content_hash.h"
#include "server/core/metadata/image.h"
#include "server/core/metadata/share_subscription.h"

namespace andyx::server {

// Ids are never reused and partitions never removed, so these three numbers cannot recur.
inline std::uint64_t topics_version_of(const Image& image) {
  return ContentHash()
      .number(image.next_topic_id)
      .number(image.topics.size())
      .number(image.partition_count)
      .finish();
}

class ImageCatalog final : public GroupCatalog {
 public:
  explicit ImageCatalog(std::shared_ptr<const Image> image)
      : image_(std::move(image)), topics_version_(topics_version_of(*image_)) {}

  std::uint64_t position() const override { return image_->position; }
  std::uint64_t topics_version() const override { return topics_version_; }

  std::optional<SubscribedTopic> find_topic(std::string_view path) const override {
    return subscribed(image_->topic_named(path).value_or(nullptr));
  }
  std::optional<SubscribedTopic> find_topic(TopicId id) const override {
    return subscribed(image_->find_topic(id));
  }
  bool has_replica_in(TopicPartition partition, std::string_view zone) const override {
    const PartitionRecord* record = image_->find_partition(partition.topic, partition.partition);
    return record != nullptr && std::ranges::any_of(record->replicas, [&](NodeId id) {
             return image_->find_node(id)->zone == zone;
           });
  }

  GroupSettings settings(const GroupKey& key) const override {
    return group_settings(image_->group_configs, key);
  }
  bool has_share_subscriptions(const GroupKey& key) const override {
    return !share_subscriptions(*image_, key.name_space, key.id).empty();
  }

 private:
  static std::optional<SubscribedTopic> subscribed(const std::shared_ptr<const Topic>& topic) {
    if (!topic || topic->internal()) return std::nullopt;
    return SubscribedTopic{topic->id, static_cast<std::uint32_t>(topic->partitions().size())};
  }

  std::shared_ptr<const Image> image_;
  std::uint64_t topics_version_;
};

}  // namespace andyx::server
