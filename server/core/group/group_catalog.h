// What a group's coordinator needs to know about the cluster's metadata. An object is immutable and
// stands for one version of the metadata. Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "server/core/group/group_settings.h"
#include "server/core/group/partition_set.h"

namespace andyx::server {

class GroupCatalog {
 public:
  virtual ~GroupCatalog() = default;

  // Returns a number that rises with every change of the metadata.
  virtual std::uint64_t position() const = 0;
  // Returns a number that changes if a topic is created, grows or is deleted.
  virtual std::uint64_t topics_version() const = 0;

  // These return nothing if there is no such topic.
  virtual std::optional<SubscribedTopic> find_topic(std::string_view path) const = 0;
  virtual std::optional<SubscribedTopic> find_topic(TopicId id) const = 0;
  virtual bool has_replica_in(TopicPartition /*partition*/, std::string_view /*zone*/) const {
    return false;
  }

  virtual GroupSettings settings(const GroupKey& key) const = 0;
  // Returns whether a share group has a position in any topic.
  virtual bool has_share_subscriptions(const GroupKey& key) const = 0;
};

}  // namespace andyx::server
