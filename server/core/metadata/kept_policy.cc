#include "server/core/metadata/kept_policy.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "protocol/text/numbers.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/effective.h"

namespace andyx::server {
namespace {

// No client can set or list it. Its lines are the values of kLifetimeKeys, followed by the three
// limits of the retention policy if there is one.
constexpr const char* kUnprotectedKey = "store.unprotected-policy";
constexpr std::array kLifetimeKeys{setting::kCleanupPolicy, setting::kMinCompactionLagMs,
                                   setting::kTombstoneRetentionMs, setting::kRetentionStart};

std::string encode_policy(const OwnSettings& own) {
  std::string text;
  for (const std::string_view key : kLifetimeKeys) {
    if (const auto found = own.values.find(key); found != own.values.end()) text += found->second;
    text += '\n';
  }
  if (const auto& policy = own.retention)
    text += fmt::format("{}\n{}\n{}\n", policy->soft_ms, policy->hard_ms, policy->size_bytes);
  return text;
}

std::string_view take_line(std::string_view& text) {
  const std::string_view line = text.substr(0, text.find('\n'));
  text.remove_prefix(std::min(text.size(), line.size() + 1));
  return line;
}

TopicLifetime lifetime_with(const Image& image, Topic topic, OwnSettings own) {
  topic.own = std::move(own);
  topic.effective = effective_settings(image, topic);
  return lifetime_of(image, topic);
}

// Returns the policy that deletes a message only if both do.
RetentionPolicy longer_retention(const MessageLifetime& one, const MessageLifetime& other) {
  const auto longer = [](std::int64_t left, std::int64_t right) {
    return left < 0 || right < 0 ? kNotSet : std::max(left, right);
  };
  // The hard limit also deletes acknowledged messages.
  const auto soft_ms = [](const MessageLifetime& of) {
    return of.soft_ms < 0 ? of.hard_ms : of.soft_ms;
  };
  RetentionPolicy policy{longer(soft_ms(one), soft_ms(other)), longer(one.hard_ms, other.hard_ms),
                         longer(one.size_bytes, other.size_bytes)};
  if (policy.soft_ms == policy.hard_ms) policy.soft_ms = kNotSet;
  return policy;
}

}  // namespace

TopicLifetime lifetime_of(const Image& image, const Topic& topic) {
  const CompactionSettings& compaction = topic.effective.compaction;
  RetentionPolicy policy = topic.effective.retention;
  if (topic.effective.read_only && compaction.policy != CleanupPolicy::kCompact) {
    const auto inherited = inherited_retention(image, topic.name, topic.own);
    policy = topic.own.retention.value_or(inherited ? inherited->policy : RetentionPolicy{});
  }
  return {{policy.soft_ms, policy.hard_ms, policy.size_bytes, compaction.enabled(),
           compaction.min_lag_ms, compaction.tombstone_retention_ms},
          topic.effective.retention_start_ms};
}

TopicLifetime unprotected_lifetime_of(const Image& image, const Topic& topic) {
  return lifetime_with(image, topic, unprotected_settings(topic.own));
}

bool has_kept_policy(const OwnSettings& own) { return own.values.contains(kUnprotectedKey); }

OwnSettings unprotected_settings(const OwnSettings& own) {
  OwnSettings unprotected = own;
  const auto record = unprotected.values.extract(kUnprotectedKey);
  if (record.empty()) return unprotected;
  std::string_view text = record.mapped();
  for (const std::string_view key : kLifetimeKeys) {
    unprotected.values.erase(std::string(key));
    if (const std::string_view value = take_line(text); !value.empty())
      unprotected.values.emplace(key, value);
  }
  unprotected.retention.reset();
  if (text.empty()) return unprotected;
  RetentionPolicy& policy = unprotected.retention.emplace();
  for (std::int64_t* const limit : {&policy.soft_ms, &policy.hard_ms, &policy.size_bytes})
    *limit = leading_number<std::int64_t>(take_line(text));
  return unprotected;
}

void set_unprotected_settings(OwnSettings& own, const OwnSettings& unprotected) {
  own.values.erase(kUnprotectedKey);
  if (std::string text = encode_policy(unprotected); text != encode_policy(own))
    own.values.emplace(kUnprotectedKey, std::move(text));
}

OwnSettings settings_that_keep(const Image& image, const Topic& topic,
                               const TopicLifetime& minimum) {
  const OwnSettings unprotected = unprotected_settings(topic.own);
  const TopicLifetime inherited = lifetime_with(image, topic, unprotected);
  const ShortenedLifetime shorter = compare_lifetimes(minimum.messages, inherited.messages);
  OwnSettings own = unprotected;
  const auto keep = [&own](std::string_view key, const auto& value) {
    own.values.insert_or_assign(std::string(key), fmt::to_string(value));
  };
  if (shorter.compaction) keep(setting::kCleanupPolicy, "delete");
  if (shorter.compaction_lag)
    keep(setting::kMinCompactionLagMs, minimum.messages.min_compaction_lag_ms);
  if (shorter.tombstones)
    keep(setting::kTombstoneRetentionMs, minimum.messages.tombstone_retention_ms);
  if (inherited.retention_start_ms < minimum.retention_start_ms)
    keep(setting::kRetentionStart, minimum.retention_start_ms);
  // Which retention policy applies depends on the cleanup policy.
  const MessageLifetime so_far = lifetime_with(image, topic, own).messages;
  if (compare_lifetimes(minimum.messages, so_far).by_retention() ||
      compare_lifetimes(inherited.messages, so_far).by_retention())
    own.retention = longer_retention(minimum.messages, inherited.messages);
  set_unprotected_settings(own, unprotected);
  return own;
}

}  // namespace andyx::server
