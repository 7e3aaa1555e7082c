#include "server/kafka/admin/topic_configs.h"

#include <algorithm>
#include <set>
#include <utility>

#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/limits.h"
#include "server/broker/loop/core_loop.h"
#include "server/core/metadata/backup_records.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/effective.h"
#include "server/kafka/admin/config_keys.h"

namespace andyx::server::kafka {
namespace {

using ConfigEffect = ConfigKey::Effect;

std::string verbatim_setting(const ConfigKey& key) {
  return std::string(setting::kKafkaPrefix).append(key.name);
}

// Returns the setting that holds the key's value. For the two retention keys, it only records what
// the client has set, and the retention policy holds the value.
std::string setting_of(const ConfigKey& key) {
  if (key.setting != nullptr) return std::string(key.setting->key);
  if (key.effect != ConfigEffect::kEnforced) return verbatim_setting(key);
  return std::string(setting::kEnforcedPrefix).append(key.name);
}

bool is_setting(const ConfigKey& key, std::string_view name) {
  return key.setting != nullptr && key.setting->key == name;
}

// Returns whether `value` stands for "not set".
bool removes_setting(const ConfigKey& key, std::string_view value) {
  return key.setting != nullptr && key.setting->kafka.default_removes && value == key.default_value;
}

// Earlier versions stored these keys verbatim and ignored them. They can lose or reject data, so
// such a value has no effect until it is changed.
bool was_ignored(const ConfigKey& key) {
  return key.effect == ConfigEffect::kEnforced || key.name == "unclean.leader.election.enable" ||
         key.name == "remote.storage.enable" || key.name == "local.retention.ms" ||
         key.name == "local.retention.bytes";
}

bool is_ignored(const OwnSettings& level, const ConfigKey& key) {
  return was_ignored(key) && level.values.contains(verbatim_setting(key)) &&
         !level.values.contains(setting_of(key));
}

bool is_retention(const ConfigKey& key) {
  return key.effect == ConfigEffect::kRetentionMs || key.effect == ConfigEffect::kRetentionBytes;
}

// Under soft retention, messages are certain to be kept only until its limit.
std::int64_t limit_in(const RetentionPolicy& policy, const ConfigKey& key) {
  if (key.effect == ConfigEffect::kRetentionBytes) return policy.size_bytes;
  return policy.soft_ms != kNotSet ? policy.soft_ms : policy.hard_ms;
}

// Kafka accepts 0 and values that mean "practically forever", but a retention policy does not.
std::int64_t limit_for(const ConfigKey& key, std::string_view value) {
  const std::uint64_t maximum = key.effect == ConfigEffect::kRetentionMs
                                    ? limits::kMaxRetentionMs
                                    : limits::kMaxRetentionBytes;
  if (value.starts_with('-') || number_of(value) > maximum) return kNotSet;
  return std::max<std::int64_t>(static_cast<std::int64_t>(number_of(value)), 1);
}

// Returns the word of `to` at the position that `value` has in `from`, or else `value`.
std::string translate_choice(std::string_view value, std::span<const std::string_view> from,
                             std::span<const std::string_view> to) {
  const std::size_t index = SettingValue{value, from}.index();
  return std::string(index < from.size() && index < to.size() ? to[index] : value);
}

// Returns the value that one level has for the key. `above` is the policy that it would inherit.
std::optional<std::string> value_in(const OwnSettings& level, const ConfigKey& key,
                                    const RetentionPolicy& above) {
  const auto stored = level.values.find(setting_of(key));
  const bool is_stored = stored != level.values.end();
  if (is_retention(key)) {
    if (!level.retention) return std::nullopt;
    const std::int64_t limit = limit_in(*level.retention, key);
    if (is_stored && limit_for(key, stored->second) == limit) return stored->second;
    if (limit == limit_in(above, key)) return std::nullopt;
    return std::to_string(limit);
  }
  const bool is_capped = is_setting(key, setting::kMaxMessageBytes) && is_stored &&
                         number_of(stored->second) == limits::kMaxMessageBytes;
  if (const auto verbatim = level.values.find(verbatim_setting(key));
      verbatim != level.values.end() && (is_capped || is_ignored(level, key)))
    return verbatim->second;
  if (!is_stored) return std::nullopt;
  if (key.setting == nullptr) return stored->second;
  const KafkaSettingName& in_kafka = key.setting->kafka;
  if (in_kafka.default_is_zero && stored->second == "0") return std::string(key.default_value);
  return translate_choice(stored->second, key.setting->choices, in_kafka.choices);
}

RetentionPolicy inherited_policy(const ConfigContext& context) {
  return context.inherited.retention.value_or(RetentionPolicy{});
}

std::string default_of(const ConfigContext& context, const Topic& topic, const ConfigKey& key) {
  if (is_setting(key, setting::kMaxMessageBytes))
    return std::to_string(context.node_max_message_bytes);
  if (is_setting(key, setting::kMinInSync))
    return std::to_string(topic.async ? 1 : default_min_in_sync(topic.replication_factor));
  return std::string(key.default_value);
}

// Applies the limits of this server, which are narrower than Kafka's.
AdminResult<> check_supported(const ConfigContext& context, const ConfigKey& key,
                              const std::string& value) {
  const auto invalid = [&](const std::string& why) {
    return admin_error(wire::ErrorCode::kInvalidConfig, std::string(key.name) + why);
  };
  if (value.size() + setting_of(key).size() > max_kafka_config_bytes(setting_of(key)) ||
      (key.type == ConfigType::kDouble && value.size() > kMaxRatioBytes))
    return invalid(" has a value that is too long");
  if (is_setting(key, setting::kCleanupPolicy) && value.empty()) {
    return invalid(
        " must list delete, compact or both. To keep every message, set cleanup.policy=delete and "
        "retention.ms=-1.");
  }
  if (is_setting(key, setting::kTiering) && is_on(value) && !context.has_object_store)
    return invalid(" cannot be true. It needs --object-store.");
  if (key.effect == ConfigEffect::kUnavailable && is_on(value))
    return invalid(" cannot be true. " + std::string(key.documentation));
  // A larger max.message.bytes is capped instead.
  if (key.setting != nullptr && !is_setting(key, setting::kMaxMessageBytes) &&
      number_of(value) > key.setting->most)
    return invalid(" must be at most " + std::to_string(key.setting->most));
  return {};
}

// Returns the value that a Set, Append or Subtract results in.
AdminResult<std::string> edited_value(const ConfigKey& key, const ConfigEdit& edit,
                                      std::string_view present) {
  if (!edit.value)
    return admin_error(wire::ErrorCode::kInvalidConfig,
                       std::string(key.name) + " must not be null");
  if (edit.operation == ConfigOperation::kSet) return check_config_value(key, *edit.value);
  if (key.type != ConfigType::kList) {
    return admin_error(wire::ErrorCode::kInvalidConfig,
                       std::string(key.name) + " is not a list, so it can only be set or deleted");
  }
  std::vector<std::string_view> items = config_list_items(present);
  const auto listed = config_list_items(*edit.value);
  std::set<std::string_view> changed(listed.begin(), listed.end());
  if (edit.operation == ConfigOperation::kSubtract) {
    std::erase_if(items, [&](std::string_view item) { return changed.contains(item); });
  } else {
    for (const std::string_view item : items) changed.erase(item);
    for (const std::string_view item : listed) {
      if (changed.erase(item) != 0) items.push_back(item);
    }
  }
  return check_config_value(key, config_list_text(items));
}

void replace_limits(const ConfigKey& key, const RetentionPolicy& with, TopicConfigChange& change) {
  if (key.effect == ConfigEffect::kRetentionBytes) {
    change.size_bytes = with.size_bytes;
  } else {
    change.soft_ms = with.soft_ms;
    change.hard_ms = with.hard_ms;
  }
}

// An empty value deletes the key.
void store_value(const ConfigKey& key, std::string value, TopicConfigChange& change) {
  if (was_ignored(key)) {
    // Tools expect to read back the value that stands for the default.
    const bool is_verbatim = removes_setting(key, value);
    change.settings.emplace_back(verbatim_setting(key),
                                 is_verbatim ? std::exchange(value, "") : "");
  }
  if (is_setting(key, setting::kMaxMessageBytes)) {
    const bool is_capped = number_of(value) > limits::kMaxMessageBytes;
    change.settings.emplace_back(
        verbatim_setting(key),
        is_capped ? std::exchange(value, std::to_string(limits::kMaxMessageBytes)) : "");
  }
  if (key.effect == ConfigEffect::kRetentionBytes && value.empty())
    change.settings.emplace_back(setting::kSizeFloor, "");
  change.settings.emplace_back(setting_of(key), std::move(value));
}

AdminResult<> add_edit(const ConfigContext& context, const Topic& topic, const ConfigKey& key,
                       const ConfigEdit& edit, TopicConfigChange& change) {
  if (edit.operation == ConfigOperation::kDelete) {
    store_value(key, "", change);
    if (is_retention(key) && topic.own.retention)
      replace_limits(key, inherited_policy(context), change);
    return {};
  }
  const auto own = value_in(topic.own, key, inherited_policy(context));
  const auto present = own ? own : value_in(context.inherited, key, {});
  auto value = edited_value(key, edit, present.value_or(std::string(key.default_value)));
  if (!value) return std::unexpected(std::move(value.error()));
  if (own == *value && (is_ignored(topic.own, key) || key.effect == ConfigEffect::kUnavailable))
    return {};
  if (auto supported = check_supported(context, key, *value); !supported) return supported;
  // Tools write back the values that they have read. That must not turn soft retention into hard.
  if (is_retention(key) && own != *value) {
    const std::int64_t limit = limit_for(key, *value);
    replace_limits(key, {.hard_ms = limit, .size_bytes = limit}, change);
    if (key.effect == ConfigEffect::kRetentionBytes)
      change.settings.emplace_back(setting::kSizeFloor, std::to_string(limit));
  }
  if (key.setting != nullptr)
    *value = translate_choice(*value, key.setting->kafka.choices, key.setting->choices);
  store_value(key, std::move(*value), change);
  return {};
}

// Returns whether a client has set a retention key, and `change` does not delete it.
bool keeps_retention_key(const Topic& topic, const TopicConfigChange& change) {
  return std::ranges::any_of(config_keys(), [&](const ConfigKey& key) {
    if (!is_retention(key)) return false;
    const std::string name = setting_of(key);
    const auto changed = std::ranges::find_if(
        change.settings, [&](const auto& setting) { return setting.first == name; });
    return changed == change.settings.end() ? topic.own.values.contains(name)
                                            : !changed->second.empty();
  });
}

// Rejects here what the controller would, so that the error is INVALID_CONFIG and validate_only
// reports it too.
AdminResult<> check_compaction_change(const ConfigContext& context, const Topic& topic,
                                      const TopicConfigChange& change) {
  OwnSettings own = topic.own;
  for (const auto& [name, value] : change.settings) {
    if (value.empty())
      own.values.erase(name);
    else
      own.values.insert_or_assign(name, value);
  }
  Status valid = check_compaction_settings(own, LevelPath::of(context.name));
  if (const auto policy = own.values.find(setting::kCleanupPolicy);
      valid && policy != own.values.end() &&
      cleanup_policy_of(policy->second) != CleanupPolicy::kDelete)
    valid = check_may_compact(topic);
  if (is_on(own.values[std::string(setting::kTiering)]) &&
      is_on(own.values["kafka.remote.log.copy.disable"]))
    valid = fail(
        ErrorCode::kBadArgument,
        "remote.log.copy.disable cannot be true. Set remote.storage.enable=false, which keeps tiered messages readable.");
  if (valid) return {};
  return admin_error(wire::ErrorCode::kInvalidConfig, valid.error().message);
}

}  // namespace

ConfigContext config_context(const CoreLoop& loop, const TopicName& name) {
  const LevelPath component = LevelPath::of(name).parent();
  ConfigContext context{.name = name,
                        .node_max_message_bytes = loop.node().config.max_message_bytes,
                        .node_default_partitions = loop.node().config.default_partitions,
                        .has_object_store = loop.node().remote != nullptr};
  std::vector<std::string> keys{std::string(setting::kDefaultPartitions),
                                std::string(setting::kTopicAutoCreate)};
  for (const ConfigKey& key : config_keys()) {
    if (!key.broker_name.empty() || key.setting != nullptr) keys.push_back(setting_of(key));
  }
  for (const std::string& key : keys) {
    if (key == setting::kCleanupPolicy && is_dead_letter_topic(name.topic)) continue;
    if (auto found = find_setting_value(loop.image(), component, key))
      context.inherited.values.emplace(key, std::move(found->value));
  }
  const auto topic = loop.image().find_topic(name);
  if (const auto found =
          inherited_retention(loop.image(), name, topic ? topic->own : OwnSettings{}))
    context.inherited.retention = found->policy;
  return context;
}

std::uint32_t default_partitions(const ConfigContext& context) {
  const auto inherited = context.inherited.values.find(setting::kDefaultPartitions);
  if (inherited == context.inherited.values.end()) return context.node_default_partitions;
  return static_cast<std::uint32_t>(number_of(inherited->second));
}

std::vector<ConfigEntry> topic_configs(const ConfigContext& context, const Topic& topic) {
  std::vector<ConfigEntry> entries;
  entries.reserve(config_keys().size());
  for (const ConfigKey& key : config_keys()) {
    ConfigEntry entry{key.name, key.type, key.documentation, {}};
    if (auto own = value_in(topic.own, key, inherited_policy(context)))
      entry.values.push_back({key.name, std::move(own), ConfigSource::kTopic});
    if (auto inherited = value_in(context.inherited, key, {}))
      entry.values.push_back({key.broker_name, std::move(inherited), ConfigSource::kInherited});
    if (is_ignored(topic.own, key) && !removes_setting(key, *entry.values.front().value))
      entry.documentation =
          "This value is from an earlier version, and has no effect until it is changed.";
    if (key.effect != ConfigEffect::kRemoved && !(was_ignored(key) && key.default_value.empty())) {
      entry.values.push_back(
          {key.broker_name, default_of(context, topic, key), ConfigSource::kDefault});
    }
    if (!entry.values.empty()) entries.push_back(std::move(entry));
  }
  return entries;
}

TopicConfigChange new_topic_config(const Image& image, const TopicName& name) {
  if (find_setting_value(image, LevelPath::of(name).parent(), setting::kPartitioner)) return {};
  return {.settings = {{std::string(setting::kPartitioner), "murmur2"}}};
}

AdminResult<TopicConfigChange> edit_topic_configs(const ConfigContext& context, const Topic& topic,
                                                  std::span<const ConfigEdit> edits,
                                                  TopicConfigChange change) {
  std::set<std::string_view> seen;
  for (const ConfigEdit& edit : edits) {
    const auto key = std::ranges::find(config_keys(), edit.name, &ConfigKey::name);
    if (key == config_keys().end()) {
      // MirrorMaker deletes every key that has its default in the source, which may be newer.
      if (edit.operation == ConfigOperation::kDelete) continue;
      return admin_error(wire::ErrorCode::kInvalidConfig,
                         "there is no topic configuration " + quoted(edit.name));
    }
    if (!seen.insert(edit.name).second || edit.operation < ConfigOperation::kSet ||
        edit.operation > ConfigOperation::kSubtract) {
      return admin_error(wire::ErrorCode::kInvalidRequest,
                         std::string(edit.name) + " is listed twice or has an unknown operation");
    }
    if (auto added = add_edit(context, topic, *key, edit, change); !added)
      return std::unexpected(std::move(added.error()));
  }
  if (auto valid = check_compaction_change(context, topic, change); !valid)
    return std::unexpected(std::move(valid.error()));
  const bool changes_policy = change.hard_ms != 0 || change.size_bytes != 0;
  change.prefer_inherited = changes_policy && !keeps_retention_key(topic, change);
  return change;
}

}  // namespace andyx::server::kafka
