#include "server/core/metadata/setting_keys.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>
#include <utility>

#include "protocol/base/limits.h"
#include "protocol/batch/partitioner.h"
#include "server/core/metadata/name_owners.h"

namespace andyx::server {
namespace {

using Type = SettingKey::Type;

constexpr std::uint64_t kMaxQuota = 1'000'000'000'000;

// In the order of protocol::Acks.
constexpr std::array<std::string_view, 3> kAcksWords = {"none", "main", "quorum"};

constexpr auto kPartitioners = batch::kPartitionerNames;
constexpr std::array<std::string_view, 2> kTimestampTypes = {"create", "append"};
// Both orders are kept, so that a Kafka client reads back what it has set.
constexpr std::array<std::string_view, 4> kCleanupPolicies = {"delete", "compact", "compact,delete",
                                                              "delete,compact"};

// Kafka clients write the largest value to mean "forever".
constexpr std::uint64_t kMaxCompactionMs = std::numeric_limits<std::int64_t>::max();

// Kafka's names, for the remedy if a user tries one as a native setting.
constexpr std::pair<std::string_view, std::string_view> kKafkaSettingNames[] = {
    {"min.insync.replicas", setting::kMinInSync},
    {"unclean.leader.election.enable", setting::kUncleanElection},
    {"cleanup.policy", setting::kCleanupPolicy},
    {"delete.retention.ms", setting::kTombstoneRetentionMs},
    {"min.compaction.lag.ms", setting::kMinCompactionLagMs},
    {"max.compaction.lag.ms", setting::kMaxCompactionLagMs},
    {"min.cleanable.dirty.ratio", setting::kMinDirtyRatio},
    {"remote.storage.enable", setting::kTiering},
    {"local.retention.ms", setting::kLocalRetentionMs},
    {"local.retention.bytes", setting::kLocalRetentionBytes},
};

constexpr SettingKey kKeys[] = {
    {setting::kProductAutoCreate, "IsProductAutomaticCreationAllowed", Type::kSwitch,
     Level::kTenant, Level::kTenant, 0, 0, "true",
     "Whether producing to a topic creates its product if that does not exist."},
    {setting::kComponentAutoCreate, "IsComponentAutomaticCreationAllowed", Type::kSwitch,
     Level::kProduct, Level::kProduct, 0, 0, "true",
     "Whether producing to a topic creates its component if that does not exist."},
    {setting::kTopicAutoCreate, "IsTopicAutomaticCreationAllowed", Type::kSwitch, Level::kComponent,
     Level::kComponent, 0, 0, "true",
     "Whether producing to a topic that does not exist creates it."},
    {setting::kSubscriptionAutoCreate, "IsSubscriptionAutomaticCreationAllowed", Type::kSwitch,
     Level::kComponent, Level::kTopic, 0, 0, "true",
     "Whether a consumer may create its subscription by subscribing."},
    {setting::kProducerAutoCreate, "IsProducerAutomaticCreationAllowed", Type::kSwitch,
     Level::kComponent, Level::kTopic, 0, 0, "true",
     "Whether opening a named producer that does not exist creates it."},
    {setting::kDefaultPartitions, "", Type::kNumber, Level::kTopic, Level::kTopic, 1,
     limits::kMaxPartitionsPerTopic, "",
     "The number of partitions of a topic that is created automatically. If it is not set, the server option of the same name applies."},
    {setting::kMaxMessageBytes, "", Type::kNumber, Level::kTopic, Level::kTopic, 1,
     limits::kMaxMessageBytes, "",
     "The largest message that is accepted, counting key, headers and payload. The server option of the same name also applies."},
    {setting::kDedupWindowMs, "", Type::kNumber, Level::kTopic, Level::kTopic, 0,
     limits::kMaxDedupWindowMs, "0",
     "How long a partition remembers message ids, so that it stores each id only once. 0 disables deduplication."},
    {setting::kMinAcks, "", Type::kAcks, Level::kTopic, Level::kTopic, 0, 0, "none",
     "The weakest acknowledgement level of a topic. If a producer requests a weaker level, the server waits for this one instead.",
     FeatureLevel::kSafeDefaults},
    {setting::kMinInSync, "", Type::kNumber, Level::kTopic, Level::kTopic, 1,
     limits::kMaxReplicationFactor, "",
     "The number of replicas that must be in sync for a partition to accept writes with acks quorum and to deliver new messages. "
     "The default is a majority of the replication factor, or 1 if the factor is 2. "
     "The value is capped at the replication factor, and is always 1 in an async topic.",
     FeatureLevel::kSafeDefaults},
    {setting::kUncleanElection, "", Type::kSwitch, Level::kTopic, Level::kTopic, 0, 0, "false",
     "Whether an outdated replica becomes the main if all others have been offline for 5 seconds. This loses acknowledged messages.",
     FeatureLevel::kLongRunning},
    {setting::kPartitioner, "", Type::kChoice, Level::kTopic, Level::kTopic, 0, 0, "xxh3",
     "The hash function with which native producers choose the partition of a key. "
     "Use murmur2 to agree with Kafka's Java client, and crc32 to agree with librdkafka's default. "
     "A topic that is created through the Kafka protocol gets murmur2, unless it inherits this setting.",
     FeatureLevel::kSafeDefaults, kPartitioners},
    {setting::kTimestampType, "", Type::kChoice, Level::kTopic, Level::kTopic, 0, 0, "create",
     "The timestamp of messages from Kafka producers: the producer's (create), or the time at which the server stored them (append).",
     FeatureLevel::kSafeDefaults, kTimestampTypes},
    {setting::kCleanupPolicy, "", Type::kChoice, Level::kTopic, Level::kTopic, 0, 0, "delete",
     "What removes old messages: retention (delete), compaction (compact), or both. "
     "Compaction keeps the last message of each key. With compact alone, no retention policy applies. "
     "Dead-letter topics are never compacted.",
     FeatureLevel::kSafeDefaults, kCleanupPolicies},
    {setting::kTombstoneRetentionMs, "", Type::kNumber, Level::kTopic, Level::kTopic, 0,
     kMaxCompactionMs, "86400000",
     "How long a compacted topic keeps a tombstone after every replica has removed the earlier messages of its key. "
     "A consumer that falls further behind can miss the deletion.",
     FeatureLevel::kSafeDefaults},
    {setting::kMinCompactionLagMs, "", Type::kNumber, Level::kTopic, Level::kTopic, 0,
     kMaxCompactionMs, "0", "How long a message is kept before compaction may remove it.",
     FeatureLevel::kSafeDefaults},
    {setting::kMaxCompactionLagMs, "", Type::kNumber, Level::kTopic, Level::kTopic, 0,
     kMaxCompactionMs, "0",
     "How long a message may wait for compaction before a pass starts regardless of min-dirty-ratio. 0 means no limit.",
     FeatureLevel::kSafeDefaults},
    {setting::kMinDirtyRatio, "", Type::kRatio, Level::kTopic, Level::kTopic, 0, 0, "0.5",
     "The share of a partition's bytes that must be waiting for compaction before a pass starts. "
     "A lower value saves disk space, but rewrites the partition more often.",
     FeatureLevel::kSafeDefaults},
    {setting::kBackup, "", Type::kSwitch, Level::kTopic, Level::kTopic, 0, 0, "true",
     "Whether backups include the topic's messages. They always do if the topic has been tiered or restored.",
     FeatureLevel::kLongRunning},
    {setting::kTiering, "", Type::kSwitch, Level::kTopic, Level::kTopic, 0, 0, "false",
     "Whether old messages are kept only in the object store. Compacted topics stay on the disks.",
     FeatureLevel::kLongRunning},
    {setting::kLocalRetentionMs, "", Type::kLimit, Level::kTopic, Level::kTopic, 0, INT64_MAX,
     "86400000", "How long the messages of a tiered topic stay on the disks, or -1 for no limit.",
     FeatureLevel::kLongRunning},
    {setting::kLocalRetentionBytes, "", Type::kLimit, Level::kTopic, Level::kTopic, 0, INT64_MAX,
     "-1",
     "How many bytes of each partition of a tiered topic stay on the disks, or -1 for no limit.",
     FeatureLevel::kLongRunning},
    {setting::kEncryption, "IsEncryptionEnabled", Type::kSwitch, Level::kTenant, Level::kTopic, 0,
     0, "false", "Whether clients must use TLS to access the tenant's topics."},
    {setting::kAuthorization, "IsAuthorizationEnabled", Type::kChecks, Level::kComponent,
     Level::kTopic, 0, 0, "",
     "Whether permissions are checked. With report, requests that lack a permission are logged but allowed. If it is not set, the server option of the same name applies. The option require-auth overrides both."},
    {setting::kUserNames, "", Type::kPatterns, Level::kTenant, Level::kTenant, 0, 0, "",
     "The names of users that only this tenant may claim, such as those in its certificates or from an identity provider. "
     "If patterns of several tenants match a name, the longest one applies. Only a cluster administrator can set this.",
     FeatureLevel::kSecondFailure},
    {"quota-bytes-in", "", Type::kNumber, Level::kTenant, Level::kTenant, 0, kMaxQuota, "0",
     "The bytes per second that the tenant's clients may send to each node. 0 means no limit."},
    {"quota-bytes-out", "", Type::kNumber, Level::kTenant, Level::kTenant, 0, kMaxQuota, "0",
     "The bytes per second that each node sends to the tenant's clients. 0 means no limit."},
    {"quota-requests", "", Type::kNumber, Level::kTenant, Level::kTenant, 0, kMaxQuota, "0",
     "The requests per second that the tenant's clients may send to each node. 0 means no limit."},
    {"quota-connections", "", Type::kNumber, Level::kTenant, Level::kTenant, 0, kMaxQuota, "0",
     "The number of connections that the tenant's clients may have to each node. 0 means no limit."},
    {setting::kSchemaValidation, "EnforceSchemaValidation", Type::kValidation, Level::kTopic,
     Level::kTopic, 0, 0, "false",
     "Whether a payload must name a schema of the subject TOPIC-value (id), and also match it (payload, or true). This needs feature level 2."},
};

std::string keys_settable_on(Level level) {
  std::string text;
  for (const SettingKey& key : kKeys) {
    if (level > key.settable) continue;
    if (!text.empty()) text += ", ";
    text += key.key;
  }
  return text;
}

std::string lower(std::string_view text) {
  std::string out(text.substr(0, 16));  // longer than any word that is looked for
  std::ranges::transform(out, out.begin(), [](char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  });
  return out;
}

}  // namespace

std::string quoted(std::string_view text) {
  constexpr std::size_t kShown = 80;
  std::string out = "'";
  for (const char c : text.substr(0, kShown)) out += c >= 0x20 && c < 0x7f ? c : '?';
  if (text.size() > kShown) out += "…";
  return out + "'";
}

std::span<const SettingKey> setting_keys() { return kKeys; }

std::size_t max_kafka_config_bytes(std::string_view key, FeatureLevel level) {
  const bool lists_replicas =
      level >= FeatureLevel::kLongRunning && key.ends_with(".throttled.replicas");
  return lists_replicas ? key.size() + INT16_MAX : limits::kMaxKafkaConfigBytes;
}

Result<const SettingKey*> find_setting(std::string_view key, Level level) {
  const std::string possible = "The settings of a " + std::string(level_name(level)) +
                               " are: " + keys_settable_on(level) + ".";
  for (const SettingKey& known : kKeys) {
    if (key.empty() || (key != known.key && key != known.original)) continue;
    if (level <= known.settable) return &known;
    return fail(ErrorCode::kBadArgument,
                std::string(known.key) + " cannot be set on a " + std::string(level_name(level)) +
                    ", only on a " + std::string(level_name(known.settable)) +
                    (known.settable == Level::kTenant ? "" : " or above"),
                possible);
  }
  std::string kafka_hint;
  for (const auto& [kafka_name, name] : kKafkaSettingNames) {
    if (key == kafka_name) kafka_hint = "Use " + std::string(name) + " instead. ";
  }
  return fail(ErrorCode::kBadArgument, "there is no setting " + quoted(key), kafka_hint + possible);
}

Result<std::string> check_value(const SettingKey& key, std::string_view value) {
  const auto bad = [&](const std::string& possible) {
    return fail(ErrorCode::kBadArgument,
                std::string(key.key) + " must be " + possible + ", but is " + quoted(value),
                "Specify a valid value, or an empty value to remove the setting.");
  };
  if (key.type == Type::kPatterns) return check_name_patterns(value);
  if (key.type == Type::kLimit && value == "-1") return std::string(value);
  if (key.type == Type::kNumber || key.type == Type::kLimit) {
    std::uint64_t number = 0;
    const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), number);
    if (error != std::errc{} || end != value.data() + value.size() || number < key.least ||
        number > key.most) {
      return bad("a whole number from " + std::to_string(key.least) + " to " +
                 std::to_string(key.most));
    }
    return std::to_string(number);
  }
  if (key.type == Type::kRatio) {
    const double ratio = value.size() <= kMaxRatioBytes ? ratio_of(value) : -1;
    if (ratio >= 0 && ratio <= 1) return std::string(value);
    return bad("a number from 0 to 1");
  }
  std::string word = lower(value);
  if (key.type == Type::kAcks) {
    if (std::ranges::find(kAcksWords, word) != kAcksWords.end()) return word;
    return bad("none, main or quorum");
  }
  if (key.type == Type::kChoice) {
    if (std::ranges::find(key.choices, word) != key.choices.end()) return word;
    std::string possible;
    for (const std::string_view choice : key.choices) {
      if (!possible.empty()) possible += choice == key.choices.back() ? " or " : ", ";
      possible += choice.contains(',') ? quoted(choice) : std::string(choice);
    }
    return bad(possible);
  }
  if (key.type == Type::kValidation) {
    if (word == "true") return "payload";
    if (word == "false" || word == "id" || word == "payload") return word;
    return bad("false, id or payload");
  }
  if (key.type == Type::kChecks && word == "report") return word;
  if (word != "true" && word != "false") {
    return bad(key.type == Type::kChecks ? "true, report or false" : "true or false");
  }
  return word;
}

Authorization authorization_of(std::string_view value) {
  if (value.empty()) return Authorization::kNotSaid;
  if (value == "report") return Authorization::kReport;
  return is_on(value) ? Authorization::kOn : Authorization::kOff;
}

std::string_view word_of(Authorization authorization) {
  if (authorization == Authorization::kReport) return "report";
  return authorization == Authorization::kOn ? "true" : "false";
}

std::uint64_t number_of(std::string_view value) {
  std::uint64_t number = 0;
  std::from_chars(value.data(), value.data() + value.size(), number);
  return number;
}

std::uint8_t partitioner_of(std::string_view value) {
  return static_cast<std::uint8_t>(std::ranges::find(kPartitioners, value) - kPartitioners.begin());
}

CleanupPolicy cleanup_policy_of(std::string_view value) {
  if (!value.contains("compact")) return CleanupPolicy::kDelete;
  return value.contains("delete") ? CleanupPolicy::kCompactAndDelete : CleanupPolicy::kCompact;
}

double ratio_of(std::string_view value) {
  double ratio = 0;
  const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), ratio);
  return error == std::errc{} && end == value.data() + value.size() ? ratio : -1;
}

std::uint8_t acks_of(std::string_view value) {
  return static_cast<std::uint8_t>(std::ranges::find(kAcksWords, value) - kAcksWords.begin());
}

}  // namespace andyx::server
