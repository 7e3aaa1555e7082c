#include "server/core/metadata/protection.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/lifetime.h"
#include "protocol/base/try.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/effective.h"
#include "server/core/metadata/kept_policy.h"
#include "server/core/metadata/replay_rules.h"
#include "server/core/metadata/schema_registry.h"

namespace andyx::server {
namespace {

// `advice` is the start of the remedy, and is followed by a command. `state` completes the message
// "topic T", and is "is KEY" by default.
std::unexpected<Error> rejected_by_setting(const Image& image, const Topic& topic, ErrorCode code,
                                           std::string_view key, std::string_view advice,
                                           std::string_view state = {}) {
  const LevelPath own = LevelPath::of(topic.name);
  const auto found = find_setting_value(image, own, key);
  const LevelPath origin = found ? LevelPath::parse(found->origin).value_or(own) : own;
  std::string message = state.empty() ? fmt::format("topic {} is {}", own.path, key)
                                      : fmt::format("topic {} {}", own.path, state);
  std::string remedy =
      fmt::format("{} andyx-cli topic settings {} --set {}=false.", advice, topic.name.url(), key);
  if (found && found->origin == kClusterPath) {
    message += fmt::format(", because it inherits {}=true from the cluster", key);
    remedy +=
        fmt::format(" For the whole cluster, run andyx-cli cluster settings --set {}=false.", key);
  } else if (origin != own) {
    message += fmt::format(", because it inherits {}=true from {}", key, origin.describe());
    remedy += fmt::format(" For the whole {0}, run andyx-cli {0} settings {1} --set {2}=false.",
                          level_name(origin.level), origin.path, key);
  }
  return fail(code, std::move(message), std::move(remedy));
}

constexpr std::string_view kMovedKeysAdvice =
    "Copy the messages to a new topic, because existing keys would no longer be found. If the topic "
    "is empty, turn key-index off, make the change, and turn it on again. To turn it off, run";

// Gives `topic`, which is from `after`, the values that it needs to keep the lifetime of `was`.
// This is the rule of feature level 4, at which they end the topic's inheritance.
void restore_lifetime(const Image& before, const Topic& was, const Image& after, Topic& topic) {
  const MessageLifetime kept = lifetime_of(before, was).messages;
  const auto keep = [&](std::string_view key, std::string value) {
    topic.own.values.insert_or_assign(std::string(key), std::move(value));
  };
  if (was.effective.compaction.policy != topic.effective.compaction.policy) {
    const auto found = find_setting_value(before, LevelPath::of(was.name), setting::kCleanupPolicy);
    keep(setting::kCleanupPolicy, found ? found->value : "delete");
    set_effective(after, topic, effective_settings(after, topic));
  }
  const ShortenedLifetime shorter = compare_lifetimes(kept, lifetime_of(after, topic).messages);
  if (shorter.compaction_lag)
    keep(setting::kMinCompactionLagMs, std::to_string(kept.min_compaction_lag_ms));
  if (shorter.tombstones)
    keep(setting::kTombstoneRetentionMs, std::to_string(kept.tombstone_retention_ms));
  if (topic.effective.retention_start_ms < was.effective.retention_start_ms)
    keep(setting::kRetentionStart, std::to_string(was.effective.retention_start_ms));
  if (shorter.by_retention())
    topic.own.retention = RetentionPolicy{kept.soft_ms, kept.hard_ms, kept.size_bytes};
  set_effective(after, topic, effective_settings(after, topic));
}

// Returns whether the subject can be the name of a record: it is a qualified name, or one of its
// schemas mentions it.
bool is_record_name(const SchemaRegistry& registry, const std::string& name_space,
                    const std::string& subject) {
  if (subject.contains('.') && !subject.contains('-')) return true;
  return std::ranges::any_of(
      registry.versions_of(name_space, subject, true), [&](const VersionRecord* version) {
        const SchemaRecord* const schema = registry.find_schema(name_space, version->id);
        return schema == nullptr || schema->text.contains(subject);
      });
}

// Keeps the topics whose serializers can use a subject that is not named after a topic's keys or
// values. Such a subject is called TOPIC-RECORD or RECORD, and a topic that has the subject
// TOPIC-value does not use the second form.
void keep_users_of_record(const SchemaRegistry& registry, const std::string& name_space,
                          const std::string& subject, std::vector<const Topic*>& topics) {
  const bool is_record = is_record_name(registry, name_space, subject);
  std::erase_if(topics, [&](const Topic* topic) {
    std::string name = topic->name.topic;
    if (is_dead_letter_topic(name))
      name.resize(name.size() - std::string_view(kDeadLetterSuffix).size());
    return !subject.starts_with(name + '-') &&
           (!is_record || !registry.versions_of(name_space, name + "-value", false, 1).empty());
  });
}

}  // namespace

Status check_unprotected(const Image& image, const Topic& topic) {
  if (!topic.effective.is_protected) return {};
  return rejected_by_setting(image, topic, ErrorCode::kProtected, setting::kProtected,
                             "To allow deleting and purging this topic, run");
}

Status check_unprotected(const Image& image, const LevelPath& scope) {
  for (const Topic* topic : topics_of(image, scope)) ANDYX_TRY(check_unprotected(image, *topic));
  return {};
}

Status check_unprotected_subject(const Image& image, const std::string& name_space,
                                 const std::string& subject) {
  const auto component = LevelPath::parse(name_space);
  if (!follows_rule(image, ReplayRule::kProtectionCoversSchemas) || !component) return {};
  std::vector<const Topic*> users;
  if (subject.ends_with("-key") || subject.ends_with("-value")) {
    TopicName name = component->topic_name();
    name.topic = subject.substr(0, subject.rfind('-'));
    users.push_back(image.find_topic(name).get());
    name.topic += kDeadLetterSuffix;
    users.push_back(image.find_topic(name).get());
  } else {
    users = topics_of(image, *component);
    keep_users_of_record(*image.schemas, name_space, subject, users);
  }
  for (const Topic* topic : users) {
    if (topic == nullptr || !topic->effective.is_protected) continue;
    return rejected_by_setting(
        image, *topic, ErrorCode::kProtected, setting::kProtected,
        "A soft deletion keeps the messages readable. To allow a permanent one, run",
        "may need this schema to decode its messages, and is protected");
  }
  return {};
}

Status keep_protected_lifetimes(const Image& before, Image& after, const LevelPath& path,
                                TopicId unused_topic) {
  if (!follows_rule(before, ReplayRule::kProtectionKeepsLifetimes)) return {};
  std::vector<std::shared_ptr<const Topic>> kept;
  for (const Topic* topic : topics_of(after, path)) {
    if (!topic->effective.is_protected && !has_kept_policy(topic->own)) continue;
    const auto was = before.find_topic(topic->id);
    const bool is_weakened = topic->effective.is_protected && was->effective.is_protected &&
                             topic->id != unused_topic &&
                             lifetime_of(after, *topic).is_shorter_than(lifetime_of(before, *was));
    if (!is_weakened && !has_kept_policy(topic->own)) continue;
    if (is_weakened && path.level == Level::kTopic) {
      return rejected_by_setting(before, *was, ErrorCode::kProtected, setting::kProtected,
                                 "To allow stricter retention or compaction, run",
                                 "would delete its messages sooner, but is protected");
    }
    auto restored = std::make_shared<Topic>(*topic);
    if (!follows_rule(before, ReplayRule::kKeptLifetimeIsMinimum)) {
      restore_lifetime(before, *was, after, *restored);
    } else {
      restored->own = settings_that_keep(
          after, *topic, is_weakened ? lifetime_of(before, *was) : lifetime_of(after, *topic));
      if (restored->own == topic->own) continue;
      set_effective(after, *restored, effective_settings(after, *restored));
    }
    kept.push_back(std::move(restored));
  }
  put_topics(after, std::move(kept));
  return {};
}

void restart_protected_retention(const Image& before, Image& after, const LevelPath& path,
                                 TimeUs now_us) {
  if (!follows_rule(before, ReplayRule::kWritableTopicRestartsRetention)) return;
  const std::int64_t now_ms = now_us / 1'000;
  std::vector<std::shared_ptr<const Topic>> restarted;
  for (const Topic* topic : topics_of(after, path)) {
    const EffectiveSettings& is = topic->effective;
    if (!is.is_protected || is.read_only || is.retention_start_ms >= now_ms ||
        (is.retention == RetentionPolicy{} && !is.compaction.enabled()))
      continue;
    const auto was = before.find_topic(topic->id);
    // The same command can choose the start itself.
    if (!was->effective.read_only || was->effective.retention_start_ms != is.retention_start_ms)
      continue;
    auto changed = std::make_shared<Topic>(*topic);
    changed->own.values.insert_or_assign(std::string(setting::kRetentionStart),
                                         std::to_string(now_ms));
    set_effective(after, *changed, effective_settings(after, *changed));
    restarted.push_back(std::move(changed));
  }
  put_topics(after, std::move(restarted));
}

bool has_kept_lifetime(const Image& before, const Topic& was, const Image& after, const Topic& is) {
  if (!has_kept_policy(is.own)) return false;
  const TopicLifetime earlier = unprotected_lifetime_of(before, was);
  const TopicLifetime later = unprotected_lifetime_of(after, is);
  return later.is_shorter_than(earlier) || earlier.is_shorter_than(later);
}

Status check_writable(const Image& image, const Topic& topic) {
  if (!topic.effective.read_only) return {};
  return rejected_by_setting(
      image, topic, ErrorCode::kTopicReadOnly, setting::kReadOnly,
      "If the topic has moved, produce to its new cluster. To make it writable here, run");
}

Status check_may_add_partitions(const Image& image, const Topic& topic) {
  if (!topic.effective.key_index) return {};
  return rejected_by_setting(image, topic, ErrorCode::kBadArgument, setting::kKeyIndex,
                             kMovedKeysAdvice, "cannot get more partitions while it has key-index");
}

Status check_indexed_partitioners(const Image& before, const Image& after) {
  constexpr std::string_view kAdvice =
      "Set partitioner on this topic first, to its current or its new value. To turn the index off instead, run";
  Status status;
  decltype(Image::topics_by_id)::each_difference(
      before.topics_by_id, after.topics_by_id, [&](const auto& was, const auto& is) {
        if (status && was->effective.key_index && is->effective.key_index &&
            was->effective.partitioner != is->effective.partitioner)
          status =
              rejected_by_setting(before, *was, ErrorCode::kBadArgument, setting::kKeyIndex,
                                  kAdvice, "cannot get another partitioner while it has key-index");
      });
  if (!status) status.error().cause = ErrorCause::kPartitionerIsIndexed;
  return status;
}

}  // namespace andyx::server
