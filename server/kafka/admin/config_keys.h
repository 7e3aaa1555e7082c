// The topic configuration keys that Kafka knows, and the values that they accept. Pure; any thread.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/core/metadata/setting_keys.h"
#include "server/kafka/admin/topic_configs.h"

namespace andyx::server::kafka {

struct ConfigKey {
  enum class Effect : std::uint8_t {
    kNone,
    kRemoved,  // none either, and Kafka 4 no longer has the key, so it is listed only if it is set
    kSetting,  // it is another name of `setting`
    kRetentionBytes,
    kRetentionMs,
    kApplied,      // the server reads it under its Kafka name
    kEnforced,     // see setting::kEnforcedPrefix
    kUnavailable,  // it cannot be turned on
  };

  std::string_view name;
  std::string_view broker_name;  // of the broker's key that is the default for this one
  ConfigType type{};
  std::string_view default_value;
  std::int64_t minimum = 0;    // of a number
  std::string_view choices{};  // of a string or a list, separated by commas; empty: any
  Effect effect = Effect::kNone;
  std::string_view documentation = "This value is stored, but has no effect in Andy X.";
  const SettingKey* setting = nullptr;
};

// In the order of their names.
std::span<const ConfigKey> config_keys();

// Returns the value as it is stored, or INVALID_CONFIG.
AdminResult<std::string> check_config_value(const ConfigKey& key, std::string_view value);

// Returns the items of a comma-separated list, without blanks around them and without empty ones.
std::vector<std::string_view> config_list_items(std::string_view list);
std::string config_list_text(const std::vector<std::string_view>& items);

}  // namespace andyx::server::kafka
