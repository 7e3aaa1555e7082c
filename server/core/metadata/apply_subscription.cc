#include "common_generated.h"
#include "protocol/base/limits.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/content_hash.h"
#include "server/core/metadata/share_subscription.h"
#include "server/core/metadata/subscription_rules.h"

namespace andyx::server {
namespace {

Status check_values(const SubscriptionSpec& spec) {
  const auto out_of_range = [](std::string_view what, auto value) {
    return fail(ErrorCode::kBadArgument,
                "subscription " + std::string(what) + " " +
                    std::to_string(static_cast<unsigned>(value)) + " is unknown",
                "Specify a value that the protocol defines, or upgrade the server.");
  };
  if (spec.type > protocol::SubscriptionType::MAX) {
    return out_of_range("type", spec.type);
  }
  if (spec.mode > protocol::SubscriptionMode::MAX) {
    return out_of_range("mode", spec.mode);
  }
  if (spec.start_kind > protocol::StartKind::MAX) {
    return out_of_range("start", spec.start_kind);
  }
  if (spec.start_value < 0) {
    return fail(ErrorCode::kBadArgument,
                "the start position of a subscription must not be negative, but is " +
                    std::to_string(spec.start_value),
                "Specify an offset or a time of 0 or more.");
  }
  if (spec.key_ordered && spec.type != protocol::SubscriptionType::shared) {
    return fail(ErrorCode::kBadArgument, "only a shared subscription or a queue can be key-ordered",
                "Specify the type shared or queue, or omit key ordering. The other types already "
                "deliver each partition in order.");
  }
  return {};
}

Status check_policy(const SubscriptionSpec& spec, const DeliveryPolicy& policy) {
  if (policy.queue && (spec.type != protocol::SubscriptionType::shared ||
                       spec.mode != protocol::SubscriptionMode::nonresilient)) {
    return fail(ErrorCode::kBadArgument, "a queue is always shared and nonresilient",
                "Omit the mode, or specify another type than queue.");
  }
  return {};
}

// Only the Kafka frontend proposes the name of a share group.
Status check_subscription_name(const std::string& name) {
  if (!is_share_group(name)) return check_name(name, "the subscription name");
  if (name.size() <= kMaxShareSubscriptionNameBytes) return {};
  return fail(ErrorCode::kBadName,
              "the id of the share group makes its subscription name longer than " +
                  std::to_string(kMaxShareSubscriptionNameBytes) + " bytes",
              "Use a shorter group id.");
}

// hash(subscription) mod N.
std::uint32_t coordinating_partition(SubscriptionId id, std::size_t partitions) {
  return static_cast<std::uint32_t>(ContentHash().number(id).finish() % partitions);
}

Status check_subscription_count(const Image& image, const Topic& topic) {
  if (topic.subscriptions.size() >= limits::kMaxSubscriptionsPerTopic) {
    return fail(ErrorCode::kLimitReached,
                "topic " + topic.name.path() + " has reached its limit of " +
                    std::to_string(topic.subscriptions.size()) + " subscriptions",
                "Delete subscriptions that are no longer needed.");
  }
  if (image.subscription_count >= limits::kMaxSubscriptions) {
    return fail(ErrorCode::kLimitReached,
                "the cluster has reached its limit of " + std::to_string(image.subscription_count) +
                    " subscriptions",
                "Delete subscriptions that are no longer needed.");
  }
  return {};
}

Status check_create(const Image& image, const Topic& topic, const SubscriptionSpec& spec,
                    const DeliveryPolicy& policy) {
  if (auto status = check_subscription_name(spec.name); !status) return status;
  if (auto status = check_values(spec); !status) return status;
  if (auto status = check_policy(spec, policy); !status) return status;
  if (const auto existing = topic.subscriptions.find(std::string_view(spec.name))) {
    const std::string which = "subscription " + existing->name + " on topic " + topic.name.path();
    if (existing->type != spec.type || existing->mode != spec.mode ||
        existing->key_ordered != spec.key_ordered || (policy.queue && !existing->delivery.queue)) {
      return fail(
          ErrorCode::kSubscriptionConflict,
          which + " already exists with type " + std::string(type_name(*existing)) + " and mode " +
              protocol::EnumNameSubscriptionMode(existing->mode) +
              (existing->key_ordered ? ", key-ordered" : ""),
          "Specify the same type, mode and key ordering, use another subscription name, or alter the subscription.");
    }
    return fail(ErrorCode::kSubscriptionExists, which + " already exists");
  }
  return check_subscription_count(image, topic);
}

}  // namespace

Status check_new_subscription(const Image& image, const Topic& topic, const std::string& name) {
  if (auto status = check_subscription_name(name); !status) return status;
  return check_subscription_count(image, topic);
}

Outcome CreateSubscriptionCommand::apply(Image& image, TimeUs time_us) const {
  const auto topic = image.find_topic(topic_id);
  if (!topic) return unknown_topic(topic_id);
  if (auto status = check_create(image, *topic, spec, delivery); !status) return {.status = status};

  SubscriptionRecord record;
  record.id = image.next_subscription_id++;
  record.name = spec.name;
  record.type = spec.type;
  record.mode = spec.mode;
  record.start_kind = spec.start_kind;
  record.start_value = spec.start_value;
  record.created_us = time_us;
  record.key_ordered = spec.key_ordered;
  record.delivery = delivery;
  record.coordinator = coordinating_partition(record.id, topic->partitions().size());
  record.initial_partitions = static_cast<std::uint32_t>(topic->partitions().size());
  const SubscriptionId id = record.id;
  Topic changed = *topic;
  changed.subscriptions.put(std::make_shared<const SubscriptionRecord>(std::move(record)));
  put_topic(image, std::move(changed));
  ++image.subscription_count;
  return {.status = {}, .result = id};
}

Outcome AlterSubscriptionCommand::apply(Image& image, TimeUs) const {
  const auto topic = image.find_topic(topic_id);
  if (!topic) return unknown_topic(topic_id);
  const auto existing = topic->subscriptions.find(std::string_view(name));
  if (!existing) {
    return refused(ErrorCode::kUnknownSubscription,
                   "topic " + topic->name.path() + " has no subscription named " + name);
  }
  const SubscriptionSpec spec{.name = name, .type = type, .mode = mode, .key_ordered = key_ordered};
  if (auto status = check_values(spec); !status) return {.status = status};
  if (auto status = check_policy(spec, delivery); !status) return {.status = status};

  SubscriptionRecord record = *existing;
  record.type = type;
  record.mode = mode;
  record.key_ordered = key_ordered;
  record.delivery = delivery;
  Topic changed = *topic;
  changed.subscriptions.put(std::make_shared<const SubscriptionRecord>(std::move(record)));
  put_topic(image, std::move(changed));
  return {.status = {}, .result = existing->id};
}

Outcome DeleteSubscriptionCommand::apply(Image& image, TimeUs) const {
  const auto topic = image.find_topic(topic_id);
  if (!topic) return unknown_topic(topic_id);
  for (const SubscriptionRecord& subscription : topic->subscriptions) {
    if (subscription.id != subscription_id) continue;
    Topic changed = *topic;
    changed.subscriptions.erase(std::string_view(subscription.name));
    put_topic(image, std::move(changed));
    --image.subscription_count;
    return {};
  }
  return refused(ErrorCode::kUnknownSubscription, "topic " + topic->name.path() +
                                                      " has no subscription with id " +
                                                      std::to_string(subscription_id));
}

}  // namespace andyx::server
