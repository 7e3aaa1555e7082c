// The settings of scopes and topics. Each is one row in setting_keys.cc, from which its parser, its
// effective value, its Kafka configuration, the help of andyx-cli, the reference and the OpenAPI
// schema follow. Pure; any thread.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "protocol/base/error.h"
#include "server/core/base/settings.h"
#include "server/core/metadata/level_path.h"

namespace andyx::server {

// How Kafka clients see a setting as a topic configuration. Its type and range are the setting's.
struct KafkaSettingName {
  std::string_view name{};         // "": they do not see it
  std::string_view broker_name{};  // of the broker configuration that holds the default
  // The remaining members are needed only if Kafka differs from the setting.
  std::string_view default_value{};
  bool default_removes = false;  // the default is a negative number that removes the setting
  bool default_is_zero = false;  // Kafka rejects 0, and the default has its meaning
  std::span<const std::string_view> choices{};  // in the order of the setting's
  std::string_view help{};
  std::string_view remark{};  // follows "This is the setting KEY" in the documentation
};

// A value that check_value has returned, or a default.
struct SettingValue {
  std::string_view text;
  std::span<const std::string_view> choices;

  std::int64_t number() const;
  std::uint32_t number32() const { return static_cast<std::uint32_t>(number()); }
  std::int64_t duration_ms() const;  // at most limits::kMaxRetentionMs
  std::uint8_t index() const;        // among the choices
};

struct SettingKey {
  enum class Type : std::uint8_t {
    kChoice,    // one of `choices`, in any case
    kNumber,    // least..most
    kLimit,     // like kNumber, or -1 for no limit
    kRatio,     // a decimal number from 0 to 1
    kPatterns,  // a comma-separated list; see name_owners.h
  };
  std::string_view key;
  std::string_view original{};  // an older name that is accepted as well
  Type type = Type::kChoice;
  std::span<const std::string_view> choices{};
  std::string_view true_means{};  // the choice for which "true" is accepted as well
  std::uint64_t least = 0, most = INT64_MAX;
  std::string_view default_value{};  // "": the node's
  Level settable = Level::kTopic;    // from the tenant down to this level
  // Stores the value that applies to a topic. It is not called if there is none, and no default.
  void (*store)(EffectiveSettings& to, SettingValue value) = nullptr;
  std::string_view help;
  KafkaSettingName kafka{};

  // Returns the lowest level where it means something.
  Level shown() const { return store != nullptr ? Level::kTopic : settable; }
  bool is_switch() const;  // whether the choices are true and false
};

// The keys that code outside the table refers to.
namespace setting {
inline constexpr std::string_view kProductAutoCreate = "product-auto-create";
inline constexpr std::string_view kComponentAutoCreate = "component-auto-create";
inline constexpr std::string_view kTopicAutoCreate = "topic-auto-create";
inline constexpr std::string_view kDefaultPartitions = "default-partitions";
inline constexpr std::string_view kMaxMessageBytes = "max-message-bytes";
inline constexpr std::string_view kEncryption = "encryption";
inline constexpr std::string_view kAuthorization = "authorization";
inline constexpr std::string_view kMinInSync = "min-in-sync";
inline constexpr std::string_view kPartitioner = "partitioner";
inline constexpr std::string_view kKeyIndex = "key-index";
inline constexpr std::string_view kCleanupPolicy = "cleanup-policy";
inline constexpr std::string_view kMinCompactionLagMs = "min-compaction-lag-ms";
inline constexpr std::string_view kMaxCompactionLagMs = "max-compaction-lag-ms";
inline constexpr std::string_view kSchemaValidation = "schema-validation";
inline constexpr std::string_view kUserNames = "user-names";
inline constexpr std::string_view kTiering = "tiering";
// A topic stores each configuration that a Kafka client has set under this prefix and its key.
inline constexpr std::string_view kKafkaPrefix = "kafka.";
// Version 0.3.0 stored some limits without applying them. They have this prefix if they apply.
inline constexpr std::string_view kEnforcedPrefix = "kafka.enforced.";
// Size retention is a floor if its limit equals this value.
inline constexpr std::string_view kSizeFloor = "kafka.enforced.retention.bytes";
}  // namespace setting

inline constexpr std::size_t kMaxRatioBytes = 32;  // a ratio is stored as it was written

std::span<const SettingKey> setting_keys();

// Returns the maximum size of a setting with kKafkaPrefix, together with its value.
std::size_t max_kafka_config_bytes(std::string_view key);

// Bad input in a message or log: cut, and only with characters that are safe to print.
std::string quoted(std::string_view text);

// The next two are in apply_settings.cc and setting_checks.cc. andyx-cli links only the second.
//
// By its key or its original name, for a level where it may be set. kBadArgument, with what is
// possible there, otherwise.
Result<const SettingKey*> find_setting(std::string_view key, Level level);

// The value as it is kept. kBadArgument, with what is possible, otherwise.
Result<std::string> check_value(const SettingKey& key, std::string_view value);

// Of a value that check_value gave.
inline bool is_on(std::string_view value) { return value == "true"; }
Authorization authorization_of(std::string_view value);  // "": kNotSaid
std::string_view word_of(Authorization authorization);
std::uint64_t number_of(std::string_view value);
CleanupPolicy cleanup_policy_of(std::string_view value);
double ratio_of(std::string_view value);  // -1 if it is not a number

}  // namespace andyx::server
