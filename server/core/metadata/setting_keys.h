// The settings that a level may have: one table for parsing, checking and showing them. Pure; any
// thread.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "protocol/base/error.h"
#include "server/core/base/settings.h"
#include "server/core/metadata/feature_level.h"
#include "server/core/metadata/level_path.h"

namespace andyx::server {

struct SettingKey {
  enum class Type : std::uint8_t {
    kSwitch,      // true, false
    kChecks,      // true, report, false
    kValidation,  // false, id, payload; true means payload
    kNumber,      // least..most
    kAcks,        // none, main, quorum
    kChoice,      // one of `choices`
    kRatio,       // a decimal number from 0 to 1
    kLimit,       // like kNumber, or -1 for no limit
    kPatterns,    // a comma-separated list; see name_owners.h
  };
  std::string_view key;
  std::string_view original;  // its name in the reference, accepted as well; "": none
  Type type;
  Level settable;  // from the tenant down to this level
  Level shown;     // the lowest level where it means something
  std::uint64_t least, most;
  std::string_view default_value;                       // "": the node's
  std::string_view help;                                // what it does, for the reference
  FeatureLevel feature_level = FeatureLevel::kInitial;  // that the cluster needs for it
  std::span<const std::string_view> choices{};
};

namespace setting {
inline constexpr std::string_view kProductAutoCreate = "product-auto-create";
inline constexpr std::string_view kComponentAutoCreate = "component-auto-create";
inline constexpr std::string_view kTopicAutoCreate = "topic-auto-create";
inline constexpr std::string_view kSubscriptionAutoCreate = "subscription-auto-create";
inline constexpr std::string_view kProducerAutoCreate = "producer-auto-create";
inline constexpr std::string_view kDefaultPartitions = "default-partitions";
inline constexpr std::string_view kMaxMessageBytes = "max-message-bytes";
inline constexpr std::string_view kDedupWindowMs = "dedup-window-ms";
inline constexpr std::string_view kEncryption = "encryption";
inline constexpr std::string_view kAuthorization = "authorization";
inline constexpr std::string_view kMinAcks = "min-acks";
inline constexpr std::string_view kMinInSync = "min-in-sync";
inline constexpr std::string_view kPartitioner = "partitioner";
inline constexpr std::string_view kTimestampType = "timestamp-type";
inline constexpr std::string_view kCleanupPolicy = "cleanup-policy";
inline constexpr std::string_view kTombstoneRetentionMs = "tombstone-retention-ms";
inline constexpr std::string_view kMinCompactionLagMs = "min-compaction-lag-ms";
inline constexpr std::string_view kMaxCompactionLagMs = "max-compaction-lag-ms";
inline constexpr std::string_view kMinDirtyRatio = "min-dirty-ratio";
inline constexpr std::string_view kUncleanElection = "unclean-election";
inline constexpr std::string_view kSchemaValidation = "schema-validation";
inline constexpr std::string_view kUserNames = "user-names";
inline constexpr std::string_view kBackup = "backup";
inline constexpr std::string_view kTiering = "tiering";
inline constexpr std::string_view kLocalRetentionMs = "local-retention-ms";
inline constexpr std::string_view kLocalRetentionBytes = "local-retention-bytes";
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
std::size_t max_kafka_config_bytes(std::string_view key, FeatureLevel level);

// Bad input in a message or log: cut, and only with characters that are safe to print.
std::string quoted(std::string_view text);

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
std::uint8_t acks_of(std::string_view value);         // as a protocol::Acks
std::uint8_t partitioner_of(std::string_view value);  // as EffectiveSettings::partitioner
CleanupPolicy cleanup_policy_of(std::string_view value);
double ratio_of(std::string_view value);  // -1 if it is not a number

}  // namespace andyx::server
