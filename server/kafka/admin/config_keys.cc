#include "server/kafka/admin/config_keys.h"

#include <algorithm>
#include <deque>
#include <limits>
#include <ranges>
#include <set>

#include "protocol/text/numbers.h"

namespace andyx::server::kafka {
namespace {

constexpr std::string_view kLongMax = "9223372036854775807";

// The keys that are not settings. A row of setting_keys() with the same Kafka name replaces one.
// clang-format off
constexpr ConfigKey kConfigKeys[] = {
    {"compression.gzip.level", "compression.gzip.level", ConfigType::kInt, "-1", -1},
    {"compression.lz4.level", "compression.lz4.level", ConfigType::kInt, "9", 1},
    {"compression.type", "compression.type", ConfigType::kString, "producer", 0, "producer,uncompressed,gzip,snappy,lz4,zstd", ConfigKey::Effect::kEnforced,
     "The codec in which the batches of Kafka producers are stored, unless they are incompressible."},
    {"compression.zstd.level", "compression.zstd.level", ConfigType::kInt, "3", -131072},
    {"errors.deadletterqueue.group.enable", "", ConfigType::kBoolean, "false", 0, "", ConfigKey::Effect::kUnavailable,
     "The dead letters of a topic are always in NAME.dead."},
    {"file.delete.delay.ms", "log.segment.delete.delay.ms", ConfigType::kLong, "60000"},
    {"flush.messages", "log.flush.interval.messages", ConfigType::kLong, "1", 1},
    {"flush.ms", "log.flush.interval.ms", ConfigType::kLong, "0"},
    {"follower.replication.throttled.replicas", "", ConfigType::kList, "", 0, "", ConfigKey::Effect::kApplied,
     "The PARTITION:BROKER pairs, or *, to which follower.replication.throttled.rate applies."},
    {"index.interval.bytes", "log.index.interval.bytes", ConfigType::kInt, "4096"},
    {"leader.replication.throttled.replicas", "", ConfigType::kList, "", 0, "", ConfigKey::Effect::kApplied,
     "The PARTITION:BROKER pairs, or *, to which leader.replication.throttled.rate applies."},
    {"max.decompressed.message.bytes", "", ConfigType::kInt, "2147483639", 0, "", ConfigKey::Effect::kEnforced,
     "The largest record that is accepted in a compressed batch."},
    {"message.downconversion.enable", "", ConfigType::kBoolean, "", 0, "", ConfigKey::Effect::kRemoved},
    {"message.format.version", "", ConfigType::kString, "", 0, "", ConfigKey::Effect::kRemoved},
    {"message.timestamp.after.max.ms", "log.message.timestamp.after.max.ms", ConfigType::kLong, kLongMax, 0, "", ConfigKey::Effect::kEnforced,
     "How far a Kafka producer's timestamp may be in the future."},
    {"message.timestamp.before.max.ms", "log.message.timestamp.before.max.ms", ConfigType::kLong, kLongMax, 0, "", ConfigKey::Effect::kEnforced,
     "How far a Kafka producer's timestamp may be in the past."},
    {"message.timestamp.difference.max.ms", "", ConfigType::kLong, "", 0, "", ConfigKey::Effect::kEnforced,
     "The default for both timestamp limits. Kafka 4 no longer has this key."},
    {"preallocate", "log.preallocate", ConfigType::kBoolean, "false"},
    {"remote.copy.lag.bytes", "log.remote.copy.lag.bytes", ConfigType::kLong, "-1", -1},
    {"remote.copy.lag.ms", "log.remote.copy.lag.ms", ConfigType::kLong, "0", -1},
    {"remote.log.copy.disable", "", ConfigType::kBoolean, "false"},
    {"remote.log.delete.on.disable", "", ConfigType::kBoolean, "false"},
    {"retention.bytes", "log.retention.bytes", ConfigType::kLong, "-1", -1, "", ConfigKey::Effect::kRetentionBytes,
     "How many bytes a partition keeps when its oldest messages are deleted, or -1 for no limit. This is size retention."},
    {"retention.ms", "log.retention.ms", ConfigType::kLong, "-1", -1, "", ConfigKey::Effect::kRetentionMs,
     "How long messages are kept after they were stored, or -1 for no limit. Setting it sets hard retention."},
    {"segment.bytes", "log.segment.bytes", ConfigType::kInt, "1073741824", 14},
    {"segment.index.bytes", "log.index.size.max.bytes", ConfigType::kInt, "10485760", 4},
    {"segment.jitter.ms", "log.roll.jitter.ms", ConfigType::kLong, "0"},
    {"segment.ms", "log.roll.ms", ConfigType::kLong, "604800000", 1},
};
// clang-format on

std::string_view without_blanks(std::string_view text) {
  constexpr std::string_view kBlanks = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(kBlanks), text.size()));
  return text.substr(0, text.find_last_not_of(kBlanks) + 1);
}

std::vector<std::string_view> without_repetitions(std::vector<std::string_view> items) {
  std::set<std::string_view> seen;
  std::erase_if(items, [&seen](std::string_view item) { return !seen.insert(item).second; });
  return items;
}

bool is_choice(const ConfigKey& key, std::string_view value) {
  const auto choices = config_list_items(key.choices);
  return choices.empty() || std::ranges::find(choices, value) != choices.end();
}

ConfigType config_type_of(const SettingKey& native) {
  if (native.type == SettingKey::Type::kRatio) return ConfigType::kDouble;
  if (native.type == SettingKey::Type::kNumber || native.type == SettingKey::Type::kLimit)
    return native.most <= INT32_MAX ? ConfigType::kInt : ConfigType::kLong;
  if (native.is_switch()) return ConfigType::kBoolean;
  const auto is_list = [](std::string_view choice) { return choice.contains(','); };
  return std::ranges::any_of(native.choices, is_list) ? ConfigType::kList : ConfigType::kString;
}

std::int64_t config_minimum_of(const SettingKey& native) {
  if (native.kafka.default_removes)
    return parse_number<std::int64_t>(native.kafka.default_value).value_or(0);
  if (native.kafka.default_is_zero) return 1;
  return native.type == SettingKey::Type::kLimit ? -1 : static_cast<std::int64_t>(native.least);
}

// Returns the key of a setting. It points into `texts`.
ConfigKey config_key_of(const SettingKey& native, std::deque<std::string>& texts) {
  const KafkaSettingName& in_kafka = native.kafka;
  std::vector<std::string_view> items;
  for (const std::string_view choice :
       in_kafka.choices.empty() ? native.choices : in_kafka.choices) {
    if (!choice.contains(',')) items.push_back(choice);
  }
  std::string& documentation =
      texts.emplace_back(in_kafka.help.empty() ? native.help : in_kafka.help);
  documentation.append(" This is the setting ").append(native.key).append(in_kafka.remark) += '.';
  return {.name = in_kafka.name,
          .broker_name = in_kafka.broker_name,
          .type = config_type_of(native),
          .default_value =
              in_kafka.default_value.empty() ? native.default_value : in_kafka.default_value,
          .minimum = config_minimum_of(native),
          .choices = texts.emplace_back(config_list_text(items)),
          .effect = ConfigKey::Effect::kSetting,
          .documentation = documentation,
          .setting = &native};
}

}  // namespace

std::span<const ConfigKey> config_keys() {
  static std::deque<std::string> texts;
  static const std::vector<ConfigKey> keys = [] {
    std::vector<ConfigKey> all(std::begin(kConfigKeys), std::end(kConfigKeys));
    for (const SettingKey& native : setting_keys()) {
      if (native.kafka.name.empty()) continue;
      auto at = std::ranges::lower_bound(all, native.kafka.name, {}, &ConfigKey::name);
      if (at != all.end() && at->name == native.kafka.name) at = all.erase(at);
      all.insert(at, config_key_of(native, texts));
    }
    return all;
  }();
  return keys;
}

std::vector<std::string_view> config_list_items(std::string_view list) {
  std::vector<std::string_view> items;
  for (const auto part : std::views::split(list, ',')) {
    const std::string_view item = without_blanks({part.begin(), part.end()});
    if (!item.empty()) items.push_back(item);
  }
  return items;
}

std::string config_list_text(const std::vector<std::string_view>& items) {
  std::string text;
  for (const std::string_view item : items) text.append(text.empty() ? "" : ",").append(item);
  return text;
}

AdminResult<std::string> check_config_value(const ConfigKey& key, std::string_view value) {
  value = without_blanks(value);
  const auto must_be = [&](const std::string& valid) {
    return admin_error(wire::ErrorCode::kInvalidConfig,
                       std::string(key.name) + " must be " + valid + ", but is " + quoted(value));
  };
  switch (key.type) {
    case ConfigType::kBoolean: {
      std::string word(value);
      for (char& c : word) c = static_cast<char>(c | 0x20);  // Kafka ignores the case
      if (word == "true" || word == "false") return word;
      return must_be("true or false");
    }
    case ConfigType::kInt:
    case ConfigType::kLong: {
      const std::int64_t maximum = key.type == ConfigType::kInt
                                       ? std::numeric_limits<std::int32_t>::max()
                                       : std::numeric_limits<std::int64_t>::max();
      const auto number = parse_number<std::int64_t>(value);
      if (number && *number >= key.minimum && *number <= maximum) return std::to_string(*number);
      return must_be("a whole number from " + std::to_string(key.minimum) + " to " +
                     std::to_string(maximum));
    }
    case ConfigType::kDouble: {
      const auto ratio = parse_number<double>(value);
      if (ratio && *ratio >= 0 && *ratio <= 1) return std::string(value);
      return must_be("a number from 0 to 1");
    }
    case ConfigType::kList: {
      auto items = config_list_items(value);
      if (!key.choices.empty()) items = without_repetitions(items);
      if (std::ranges::all_of(items, [&](std::string_view item) { return is_choice(key, item); }))
        return config_list_text(items);
      break;
    }
    case ConfigType::kString:
      if (is_choice(key, value)) return std::string(value);
      break;
  }
  return must_be("one of " + std::string(key.choices));
}

}  // namespace andyx::server::kafka
