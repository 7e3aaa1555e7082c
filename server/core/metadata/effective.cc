#include "server/core/metadata/effective.h"

#include <algorithm>
#include <array>
#include <utility>

#include "protocol/auth/dead_letter_topic.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/dead_letter_source.h"
#include "server/core/metadata/protection.h"

namespace andyx::server {
namespace {

struct Said {
  std::string path;
  const OwnSettings* own = nullptr;  // lives as long as the image
  bool holds_dead_letters = false;
  bool only_protects = false;  // the source of a dead-letter topic passes on nothing else
};

// The scopes at and above `path`, the nearest first; those that are there.
std::vector<Said> scopes_from(const Image& image, LevelPath path) {
  std::vector<Said> said;
  if (path.level == Level::kTopic) path = path.parent();
  while (true) {
    if (const auto scope = image.scopes.find(path)) said.push_back({path.path, &scope->own});
    if (path.level == Level::kTenant) break;
    path = path.parent();
  }
  if (const auto cluster = image.scopes.find(cluster_scope());
      cluster && path.path != kInternalTenant)
    said.push_back({cluster->where.path, &cluster->own});
  return said;
}

std::optional<FoundSetting> nearest(const std::vector<Said>& levels, std::string_view key) {
  // A dead-letter topic is never compacted, validated or indexed, whatever it sets or inherits.
  if ((key == setting::kCleanupPolicy || key == setting::kSchemaValidation ||
       key == setting::kKeyIndex) &&
      !levels.empty() && levels.front().holds_dead_letters)
    return std::nullopt;
  for (const Said& level : levels) {
    if (level.only_protects && key != setting::kProtected) continue;
    const auto found = level.own->values.find(key);
    if (found != level.own->values.end()) return FoundSetting{found->second, level.path};
  }
  return std::nullopt;
}

// Returns the source of the dead-letter topic `path` if it passes its own protection on.
std::optional<Said> protecting_source(const Image& image, const LevelPath& path) {
  const auto source_path = dead_letter_source(image, path.path);
  if (!source_path) return std::nullopt;
  const LevelPath where{Level::kTopic, *source_path};
  const auto source = image.find_topic(where.topic_name());
  if (!source) return std::nullopt;
  const auto protection = source->own.values.find(setting::kProtected);
  if (protection == source->own.values.end() || !is_on(protection->second)) return std::nullopt;
  std::vector<Said> levels = scopes_from(image, where);
  levels.insert(levels.begin(), {where.path, &source->own});
  const auto passes_on = nearest(levels, setting::kProtectDeadLetters);
  if (!passes_on || !is_on(passes_on->value)) return std::nullopt;
  return Said{.path = where.path, .own = &source->own, .only_protects = true};
}

// `topic` need not be in the image.
std::vector<Said> levels_of_topic(const Image& image, const Topic& topic) {
  const LevelPath path = LevelPath::of(topic.name);
  std::vector<Said> said = scopes_from(image, path);
  if (auto source = protecting_source(image, path)) said.insert(said.begin(), std::move(*source));
  said.insert(said.begin(), {path.path, &topic.own, is_dead_letter_topic(path.path)});
  return said;
}

std::vector<Said> levels_from(const Image& image, const LevelPath& path) {
  const auto topic = path.level == Level::kTopic ? image.find_topic(path.topic_name()) : nullptr;
  return topic ? levels_of_topic(image, *topic) : scopes_from(image, path);
}

KafkaBatchSettings kafka_batch_settings(const std::vector<Said>& levels) {
  const auto limit = [&](std::string_view name, std::int64_t fallback = INT64_MAX) {
    const auto found = nearest(levels, std::string(setting::kEnforcedPrefix).append(name));
    return found ? static_cast<std::int64_t>(number_of(found->value)) : fallback;
  };
  const std::int64_t difference_ms = limit("message.timestamp.difference.max.ms");
  KafkaBatchSettings out{.max_before_ms = limit("message.timestamp.before.max.ms", difference_ms),
                         .max_after_ms = limit("message.timestamp.after.max.ms", difference_ms),
                         .max_decompressed_bytes = limit("max.decompressed.message.bytes")};
  constexpr std::array<std::string_view, 5> kCodecs{"uncompressed", "gzip", "snappy", "lz4",
                                                    "zstd"};
  if (const auto type = nearest(levels, "kafka.enforced.compression.type")) {
    if (const auto* found = std::ranges::find(kCodecs, type->value); found != kCodecs.end())
      out.codec = static_cast<std::uint8_t>(found - kCodecs.begin());
  }
  return out;
}

// Returns the nearest retention policy. The cluster's default is not meant for a particular topic,
// so it must not delete the last message of a key.
std::optional<FoundRetention> nearest_retention(const Image& image, const std::vector<Said>& levels,
                                                const LevelPath& path) {
  for (const Said& level : levels) {
    if (level.own->retention && level.path != kClusterPath && !level.only_protects)
      return FoundRetention{*level.own->retention, level.path};
  }
  if (path.topic_name().tenant == kInternalTenant) return std::nullopt;
  const auto cleanup = nearest(levels, setting::kCleanupPolicy);
  if (cleanup && cleanup_policy_of(cleanup->value) != CleanupPolicy::kDelete) return std::nullopt;
  return default_retention(image);
}

bool lies_below(const TopicName& topic, const TopicName& prefix, Level level) {
  return (level < Level::kTenant || topic.tenant == prefix.tenant) &&
         (level < Level::kProduct || topic.product == prefix.product) &&
         (level < Level::kComponent || topic.component == prefix.component) &&
         (level < Level::kTopic || topic.topic == prefix.topic);
}

// `visit(item)` for each topic at or below `path`, in the order of names.
template <typename Visit>
void for_topics_of(const Image& image, const LevelPath& path, Visit visit) {
  const TopicName prefix = path == cluster_scope() ? TopicName{"", "", "", ""} : path.topic_name();
  for (auto it = image.topics.lower_bound(prefix); it != image.topics.end(); ++it) {
    if (!lies_below(it->name, prefix, path.level)) return;
    visit(it.item());
  }
}

}  // namespace

EffectiveSettings effective_settings(const Image& image, const Topic& topic) {
  const std::vector<Said> levels = levels_of_topic(image, topic);
  EffectiveSettings out;
  const auto tenant = image.scopes.find(LevelPath{Level::kTenant, topic.name.tenant});
  out.tenant_active = !tenant || tenant->active;
  for (const SettingKey& key : setting_keys()) {
    if (key.store == nullptr) continue;
    const auto found = nearest(levels, key.key);
    const std::string_view value = found ? std::string_view(found->value) : key.default_value;
    if (!value.empty()) key.store(out, {value, key.choices});
  }
  out.kafka = kafka_batch_settings(levels);
  if (topic.internal()) out.key_index = false;
  // The two lags can come from different levels. The minimum wins, because it protects messages.
  if (out.compaction.max_lag_ms != kNotSet)
    out.compaction.max_lag_ms = std::max(out.compaction.max_lag_ms, out.compaction.min_lag_ms);
  if (out.compaction.enabled()) out.tiering = {};
  if (out.compaction.policy == CleanupPolicy::kCompact || out.read_only)
    return out;  // no retention
  if (const auto found = nearest_retention(image, levels, LevelPath::of(topic.name)))
    out.retention = found->policy;
  const auto floor = nearest(levels, setting::kSizeFloor);
  out.size_is_floor = floor && std::cmp_equal(number_of(floor->value), out.retention.size_bytes);
  return out;
}

std::optional<FoundSetting> find_setting_value(const Image& image, const LevelPath& path,
                                               std::string_view key) {
  return nearest(levels_from(image, path), key);
}

std::vector<ShownSetting> shown_settings(const Image& image, const LevelPath& path) {
  const std::vector<Said> levels = levels_from(image, path);
  std::vector<ShownSetting> out;
  for (const SettingKey& key : setting_keys()) {
    if (path.level > key.shown()) continue;
    if (auto found = nearest(levels, key.key)) {
      out.push_back({key.key, std::move(found->value), std::move(found->origin)});
    } else {
      out.push_back({key.key, std::string(key.default_value), {}});
    }
  }
  return out;
}

std::optional<FoundRetention> find_retention(const Image& image, const LevelPath& path) {
  return nearest_retention(image, levels_from(image, path), path);
}

std::optional<FoundRetention> default_retention(const Image& image) {
  const auto scope = image.scopes.find(cluster_scope());
  if (!scope || !scope->own.retention) return std::nullopt;
  return FoundRetention{*scope->own.retention, scope->where.path};
}

std::optional<FoundRetention> inherited_retention(const Image& image, const TopicName& name,
                                                  const OwnSettings& own) {
  const LevelPath path = LevelPath::of(name);
  const OwnSettings without_policy{.values = own.values, .retention = std::nullopt};
  std::vector<Said> levels = scopes_from(image, path);
  levels.insert(levels.begin(), {path.path, &without_policy, is_dead_letter_topic(name.topic)});
  return nearest_retention(image, levels, path);
}

Status check_exists(const Image& image, const LevelPath& path) {
  if (path.level == Level::kTopic) {
    if (image.find_topic(path.topic_name())) return {};
    return fail(ErrorCode::kUnknownTopic, "there is no topic " + path.path);
  }
  if (image.scopes.find(path)) return {};
  return fail(ErrorCode::kUnknownScope, "there is no " + path.describe());
}

std::uint32_t count_children(const Image& image, const LevelPath& path) {
  std::uint32_t count = 0;
  if (path.level == Level::kComponent) {
    for_topics_of(image, path, [&](const auto&) { ++count; });
    return count;
  }
  if (path.level == Level::kTopic) return 0;
  const LevelPath first{below(path.level), path.path + '/'};
  for (auto it = image.scopes.lower_bound(first); it != image.scopes.end(); ++it) {
    if (it->where.level != first.level || !it->where.path.starts_with(first.path)) break;
    ++count;
  }
  return count;
}

std::vector<const Topic*> topics_of(const Image& image, const LevelPath& path) {
  std::vector<const Topic*> topics;
  for_topics_of(image, path, [&](const auto& topic) { topics.push_back(topic.get()); });
  return topics;
}

void refresh_topics(Image& image, const LevelPath& path) {
  std::vector<std::shared_ptr<const Topic>> changed;
  for_topics_of(image, path, [&](const std::shared_ptr<const Topic>& topic) {
    EffectiveSettings effective = effective_settings(image, *topic);
    if (effective == topic->effective) return;
    auto renewed = std::make_shared<Topic>(*topic);
    set_effective(image, *renewed, effective);
    changed.push_back(std::move(renewed));
  });
  put_topics(image, std::move(changed));
}

}  // namespace andyx::server
