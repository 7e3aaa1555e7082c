// The subscriptions that stand for a Kafka share group, one on each topic that it consumes. Their
// name is `share:GROUP`, or `share:TENANT:PRODUCT:COMPONENT:GROUP` if the topic is outside the
// group's namespace. Pure; any thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/base/kafka_group_name.h"
#include "protocol/text/encodings.h"
#include "server/core/metadata/image.h"

namespace andyx::server {

inline constexpr std::size_t kMaxShareSubscriptionNameBytes = 1'024;

inline std::string component_of(const TopicName& topic) {
  return topic.tenant + '/' + topic.product + '/' + topic.component;
}

// Returns a name that no other group has on this topic.
inline std::string share_subscription_name(std::string_view name_space, std::string_view group,
                                           const TopicName& topic) {
  std::string name(kShareGroupPrefix);
  if (component_of(topic) != name_space) name.append(name_space).append(":");
  std::ranges::replace(name, '/', ':');
  return name + percent_encoded(group, ":");
}

// Returns the namespace and the id of the group. `name` must be a share_subscription_name().
inline std::pair<std::string, std::string> share_group_of(std::string_view name,
                                                          const TopicName& topic) {
  name.remove_prefix(kShareGroupPrefix.size());
  std::string name_space = component_of(topic);
  if (const std::size_t colon = name.rfind(':'); colon != std::string_view::npos) {
    name_space = name.substr(0, colon);
    std::ranges::replace(name_space, ':', '/');
    name.remove_prefix(colon + 1);
  }
  return {std::move(name_space), percent_decoded(name)};
}

// Returns the error that creating a subscription would get for its name or for exceeding a limit.
Status check_new_subscription(const Image& image, const Topic& topic, const std::string& name);

// Returns the topics on which the group has a subscription, in the order of their names.
inline std::vector<std::shared_ptr<const Topic>> share_subscriptions(const Image& image,
                                                                     std::string_view name_space,
                                                                     std::string_view group) {
  std::vector<std::shared_ptr<const Topic>> topics;
  for (auto it = image.topics.begin(); it != image.topics.end(); ++it) {
    if (it->subscriptions.empty()) continue;
    const std::string name = share_subscription_name(name_space, group, it->name);
    if (it->subscriptions.find(std::string_view(name))) topics.push_back(it.item());
  }
  return topics;
}

}  // namespace andyx::server
