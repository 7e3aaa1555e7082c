// What a level sets of its own: settings, and its retention policy.
#include <algorithm>
#include <ranges>
#include <utility>

#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/backup_records.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/effective.h"
#include "server/core/metadata/kept_policy.h"
#include "server/core/metadata/name_owners.h"
#include "server/core/metadata/protection.h"

namespace andyx::server {
namespace {

using SettingChanges = std::vector<std::pair<std::string, std::string>>;

// The Kafka configurations that correspond to a command, or to a setting with other values.
constexpr std::pair<std::string_view, std::string_view> kCommandsForKafkaNames[] = {
    {"retention.ms", "andyx-cli retention set PATH --retention DURATION"},
    {"retention.bytes", "andyx-cli retention set PATH --retention-size SIZE"},
    {"log.retention.ms", "andyx-cli retention set --cluster --retention DURATION"},
    {"log.retention.bytes", "andyx-cli retention set --cluster --retention-size SIZE"},
    {"replication.factor", "andyx-cli topic alter TOPIC --replication-factor R"},
    {"confluent.value.schema.validation", "schema-validation=id"},
    {"redpanda.value.schema.id.validation", "schema-validation=id"},
};

// All of them, or none.
Result<OwnSettings> with_settings(OwnSettings own, const SettingChanges& changes,
                                  const LevelPath& path) {
  for (const auto& [asked, wanted] : changes) {
    const auto key = find_setting(asked, path.level);
    if (!key) return std::unexpected(key.error());
    const std::string name((*key)->key);
    if (wanted.empty()) {
      own.values.erase(name);
      continue;
    }
    auto value = check_value(**key, wanted);
    if (!value) return std::unexpected(value.error());
    own.values.insert_or_assign(name, std::move(*value));
  }
  ANDYX_TRY(check_compaction_settings(own, path));
  return own;
}

Status check_bound(std::string_view what, std::int64_t& value, std::int64_t most) {
  if (value < 0) value = kNotSet;
  if (value == kNotSet || (value >= 1 && value <= most)) return {};
  return fail(ErrorCode::kBadArgument,
              std::string(what) + " must be from 1 to " + std::to_string(most) + ", but is " +
                  std::to_string(value),
              "Specify a value in that range, or leave it unset.");
}

Result<RetentionPolicy> checked(RetentionPolicy policy) {
  for (auto status :
       {check_bound("soft retention (in ms)", policy.soft_ms, limits::kMaxRetentionMs),
        check_bound("hard retention (in ms)", policy.hard_ms, limits::kMaxRetentionMs),
        check_bound("size retention (in bytes)", policy.size_bytes, limits::kMaxRetentionBytes)}) {
    if (!status) return std::unexpected(status.error());
  }
  if (policy.hard_ms != kNotSet && policy.soft_ms > policy.hard_ms) {
    return fail(ErrorCode::kBadArgument,
                "soft retention (" + std::to_string(policy.soft_ms) +
                    " ms) must not be longer than hard retention (" +
                    std::to_string(policy.hard_ms) + " ms)",
                "Shorten soft retention, or lengthen hard retention.");
  }
  return policy;
}

bool is_kafka_config(const std::pair<std::string, std::string>& entry) {
  return entry.first.starts_with(setting::kKafkaPrefix);
}

Status store_kafka_configs(OwnSettings& own, const SettingChanges& changes, std::size_t max_count) {
  for (const auto& [key, value] : changes | std::views::filter(is_kafka_config)) {
    const std::size_t max_bytes = max_kafka_config_bytes(key);
    if (key.size() + value.size() > max_bytes) {
      return fail(ErrorCode::kBadArgument, "the configuration " + quoted(key) + " is longer than " +
                                               std::to_string(max_bytes) + " bytes");
    }
    if (value.empty())
      own.values.erase(key);
    else
      own.values.insert_or_assign(key, value);
  }
  if (std::cmp_less_equal(std::ranges::count_if(own.values, is_kafka_config), max_count)) return {};
  return fail(ErrorCode::kLimitReached,
              "there can be at most " + std::to_string(max_count) + " Kafka configurations");
}

Status change_retention_limits(OwnSettings& own, const RetentionPolicy& inherited,
                               const TopicConfigChange& change) {
  if (change.soft_ms != 0 || change.hard_ms != 0 || change.size_bytes != 0) {
    RetentionPolicy policy = own.retention.value_or(inherited);
    if (change.soft_ms != 0) policy.soft_ms = change.soft_ms;
    if (change.hard_ms != 0) policy.hard_ms = change.hard_ms;
    if (change.size_bytes != 0) policy.size_bytes = change.size_bytes;
    const auto valid = checked(policy);
    if (!valid) return std::unexpected(valid.error());
    own.retention = *valid;
  }
  if (change.prefer_inherited && own.retention == inherited) own.retention.reset();
  return {};
}

OwnSettings own_of(const Image& image, const LevelPath& path) {
  if (path.level == Level::kTopic) return image.find_topic(path.topic_name())->own;
  return image.scopes.find(path)->own;
}

// Applies `change`, and also applies it to the settings that a topic would have without protection.
template <typename Change>
Result<OwnSettings> changed_settings(const OwnSettings& before, Change change) {
  Result<OwnSettings> own = change(before);
  if (own && has_kept_policy(before))
    set_unprotected_settings(*own, change(unprotected_settings(before)).value_or(*own));
  return own;
}

// The level is there.
void put_own(Image& image, const LevelPath& path, OwnSettings own) {
  if (path.level == Level::kTopic) {
    Topic changed = *image.find_topic(path.topic_name());
    changed.own = std::move(own);
    set_effective(image, changed, effective_settings(image, changed));
    put_topic(image, std::move(changed));
    refresh_topics(image, {Level::kTopic, dead_letter_topic(path.path)});  // for its protection
    return;
  }
  Scope changed = *image.scopes.find(path);
  changed.own = std::move(own);
  const auto stored = std::make_shared<const Scope>(std::move(changed));
  image.scopes.put(stored);
  index_name_owner(image, stored);
  refresh_topics(image, path);
}

std::string user_names_of(const Image& image, const LevelPath& tenant) {
  const auto owner = image.name_owners.find(tenant);
  return owner ? owner->own.values.at(std::string(setting::kUserNames)) : std::string();
}

// Does the same unless a protected topic forbids it. `path` can be the cluster's scope.
Status put_policy(Image& image, const LevelPath& path, OwnSettings own, TopicId unused_topic = 0) {
  Image changed = image;
  if (path.path == kClusterPath) {
    put_cluster_settings(changed, std::move(own));
    refresh_topics(changed, path);
  } else {
    put_own(changed, path, std::move(own));
  }
  ANDYX_TRY(keep_protected_lifetimes(image, changed, path, unused_topic));
  image = std::move(changed);
  return {};
}

// Does the same for a change that can turn compaction on.
Status put_settings(Image& image, const LevelPath& path, OwnSettings own, TimeUs time_us,
                    TopicId unused_topic = 0) {
  Image changed = image;
  ANDYX_TRY(put_policy(changed, path, std::move(own), unused_topic));
  restart_protected_retention(image, changed, path, time_us);
  ANDYX_TRY(check_remote_topics(image, changed));
  // One topic can get the partitioner that fits its keys, but a scope's would misplace those of
  // others.
  if (path.level != Level::kTopic) ANDYX_TRY(check_indexed_partitioners(image, changed));
  if (path.level == Level::kTenant && user_names_of(image, path) != user_names_of(changed, path))
    ANDYX_TRY(check_assigned_names(changed, path.path));
  image = std::move(changed);
  return {};
}

Result<LevelPath> existing(const Image& image, const std::string& text) {
  auto path = LevelPath::parse(text);
  if (!path) return path;
  if (auto status = check_exists(image, *path); !status) return std::unexpected(status.error());
  return path;
}

// Replaces the policy in `own`, or removes it.
Status replace_retention(OwnSettings& own, const std::optional<RetentionPolicy>& policy) {
  own.retention.reset();
  own.values.erase(std::string(setting::kSizeFloor));
  if (!policy) return {};
  const auto good = checked(*policy);
  if (!good) return std::unexpected(good.error());
  if (*good == RetentionPolicy{}) {
    return fail(ErrorCode::kBadArgument, "the retention policy sets no limit",
                "Specify soft, hard or size retention.");
  }
  own.retention = *good;
  return {};
}

Status set_default_retention(Image& image, const std::optional<RetentionPolicy>& policy) {
  OwnSettings own = cluster_settings(image);
  ANDYX_TRY(replace_retention(own, policy));
  return put_policy(image, cluster_scope(), std::move(own));
}

Status configure_cluster_scope(Image& image, const TopicConfigChange& change, TimeUs time_us) {
  constexpr std::size_t kMaxBrokerConfigs = 10'000;
  SettingChanges native = change.settings;
  std::erase_if(native, is_kafka_config);
  auto own =
      with_settings(cluster_settings(image), native, {Level::kTenant, std::string(kClusterPath)});
  ANDYX_TRY(own);
  ANDYX_TRY(store_kafka_configs(*own, change.settings, kMaxBrokerConfigs));
  ANDYX_TRY(change_retention_limits(*own, {}, change));
  return put_settings(image, cluster_scope(), std::move(*own), time_us);
}

}  // namespace

Result<const SettingKey*> find_setting(std::string_view key, Level level) {
  std::string settable, replacement;
  for (const auto& [kafka_name, command] : kCommandsForKafkaNames) {
    if (key == kafka_name) replacement = command;
  }
  for (const SettingKey& known : setting_keys()) {
    if (level <= known.settable) settable.append(settable.empty() ? "" : ", ").append(known.key);
    if (!key.empty() && (key == known.kafka.name || key == known.kafka.broker_name))
      replacement = known.key;
  }
  const std::string possible =
      "The settings of a " + std::string(level_name(level)) + " are: " + settable + ".";
  for (const SettingKey& known : setting_keys()) {
    if (key.empty() || (key != known.key && key != known.original)) continue;
    if (level <= known.settable) return &known;
    return fail(ErrorCode::kBadArgument,
                std::string(known.key) + " cannot be set on a " + std::string(level_name(level)) +
                    ", only on a " + std::string(level_name(known.settable)) +
                    (known.settable == Level::kTenant ? "" : " or above"),
                possible);
  }
  return fail(ErrorCode::kBadArgument, "there is no setting " + quoted(key),
              replacement.empty() ? possible : "Use " + replacement + " instead. " + possible);
}

void put_cluster_settings(Image& image, OwnSettings own) {
  Scope scope;
  scope.where = cluster_scope();
  scope.own = std::move(own);
  if (scope.own.retention || !scope.own.values.empty())
    image.scopes.put(std::make_shared<const Scope>(std::move(scope)));
  else if (image.scopes.find(cluster_scope()))
    image.scopes.erase(cluster_scope());
}

Outcome ConfigureClusterCommand::apply(Image& image, TimeUs time_us) const {
  return {.status = configure_cluster_scope(image, config, time_us)};
}

Result<OwnSettings> configured(const Image& image, const TopicName& name, OwnSettings own,
                               const TopicConfigChange& change) {
  if (change == TopicConfigChange{}) return own;
  SettingChanges native = change.settings;
  std::erase_if(native, is_kafka_config);
  const auto before = inherited_retention(image, name, own);
  // What the topic inherits depends on the cleanup policy that it has after the change.
  const auto changed = with_settings(own, native, LevelPath::of(name));
  const auto above = inherited_retention(image, name, changed.value_or(own));
  for (const Status& valid :
       {store_kafka_configs(own, change.settings, limits::kMaxKafkaConfigs),
        change_retention_limits(own, above ? above->policy : RetentionPolicy{}, change)}) {
    if (!valid) return std::unexpected(valid.error());
  }
  // A deleted key was given the limit that the topic inherited before the change.
  if (change.prefer_inherited && own.retention == (before ? before->policy : RetentionPolicy{}))
    own.retention.reset();
  return with_settings(std::move(own), native, LevelPath::of(name));
}

Outcome ConfigureTopicCommand::apply(Image& image, TimeUs time_us) const {
  const auto topic = image.find_topic(topic_id);
  if (!topic) return unknown_topic(topic_id);
  auto own = changed_settings(topic->own, [&](const OwnSettings& before) {
    return configured(image, topic->name, before, config);
  });
  if (!own) return {.status = std::unexpected(own.error())};
  return {.status = put_settings(image, LevelPath::of(topic->name), std::move(*own), time_us)};
}

Outcome SetSettingsCommand::apply(Image& image, TimeUs time_us) const {
  const auto where = existing(image, path);
  if (!where && where.error().code == ErrorCode::kUnknownTopic) {
    // Invalid settings are reported first, so that a client can check them before it creates the
    // topic.
    const auto valid = with_settings({}, settings, *LevelPath::parse(path));
    if (!valid) return {.status = std::unexpected(valid.error())};
  }
  if (!where) return {.status = std::unexpected(where.error())};
  auto own = changed_settings(own_of(image, *where), [&](const OwnSettings& before) {
    return with_settings(before, settings, *where);
  });
  if (!own) return {.status = std::unexpected(own.error())};
  return {.status = put_settings(image, *where, std::move(*own), time_us, unused_topic)};
}

Outcome SetRetentionCommand::apply(Image& image, TimeUs) const {
  if (path == kClusterPath) return {.status = set_default_retention(image, policy)};
  const auto where = existing(image, path);
  if (!where) return {.status = std::unexpected(where.error())};
  auto own =
      changed_settings(own_of(image, *where), [this](OwnSettings changed) -> Result<OwnSettings> {
        ANDYX_TRY(replace_retention(changed, policy));
        return changed;
      });
  if (!own) return {.status = std::unexpected(own.error())};
  return {.status = put_policy(image, *where, std::move(*own), unused_topic)};
}

}  // namespace andyx::server
