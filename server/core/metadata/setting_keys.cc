#include "server/core/metadata/setting_keys.h"

#include <algorithm>
#include <charconv>

#include "protocol/base/limits.h"
#include "protocol/batch/partitioner.h"
#include "server/core/metadata/protection.h"

namespace andyx::server {
namespace setting_table {  // keeps these short names from the other files of a unity build

using enum Level;
using enum SettingKey::Type;
using To = EffectiveSettings&;
using Value = SettingValue;

constexpr std::uint64_t kMaxQuota = 1'000'000'000'000;

constexpr std::string_view kSwitch[] = {"true", "false"};
constexpr std::string_view kChecks[] = {"true", "report", "false"};
constexpr std::string_view kAcksWords[] = {"none", "main", "quorum"};    // as protocol::Acks
constexpr std::string_view kValidations[] = {"false", "id", "payload"};  // as SchemaValidation
constexpr std::string_view kTimestampTypes[] = {"create", "append"};
constexpr std::string_view kKafkaTimestampTypes[] = {"CreateTime", "LogAppendTime"};
// Both orders are kept, so that a Kafka client reads back what it has set.
constexpr std::string_view kCleanupPolicies[] = {"delete", "compact", "compact,delete",
                                                 "delete,compact"};

// clang-format off
constexpr SettingKey kKeys[] = {
    {.key = setting::kProductAutoCreate, .original = "IsProductAutomaticCreationAllowed", .choices = kSwitch,
     .default_value = "true", .settable = kTenant,
     .help = "Whether producing to a topic creates its product if that does not exist."},
    {.key = setting::kComponentAutoCreate, .original = "IsComponentAutomaticCreationAllowed", .choices = kSwitch,
     .default_value = "true", .settable = kProduct,
     .help = "Whether producing to a topic creates its component if that does not exist."},
    {.key = setting::kTopicAutoCreate, .original = "IsTopicAutomaticCreationAllowed", .choices = kSwitch,
     .default_value = "true", .settable = kComponent,
     .help = "Whether producing to a topic that does not exist creates it."},
    {.key = "subscription-auto-create", .original = "IsSubscriptionAutomaticCreationAllowed", .choices = kSwitch,
     .default_value = "true", .settable = kComponent,
     .store = [](To to, Value value) { to.subscription_auto_create = is_on(value.text); },
     .help = "Whether a consumer may create its subscription by subscribing."},
    {.key = "producer-auto-create", .original = "IsProducerAutomaticCreationAllowed", .choices = kSwitch,
     .default_value = "true", .settable = kComponent,
     .store = [](To to, Value value) { to.producer_auto_create = is_on(value.text); },
     .help = "Whether opening a named producer that does not exist creates it."},
    {.key = setting::kDefaultPartitions, .type = kNumber, .least = 1, .most = limits::kMaxPartitionsPerTopic,
     .help = "The number of partitions of a topic that is created automatically. If it is not set, the server option of the same name applies."},
    {.key = setting::kMaxMessageBytes, .type = kNumber, .least = 1, .most = limits::kMaxMessageBytes,
     .store = [](To to, Value value) { to.max_message_bytes = value.number32(); },
     .help = "The largest message that is accepted, counting key, headers and payload. The server option of the same name also applies.",
     .kafka = {.name = "max.message.bytes", .broker_name = "message.max.bytes", .help = "The largest message that is accepted."}},
    {.key = "dedup-window-ms", .type = kNumber, .most = limits::kMaxDedupWindowMs, .default_value = "0",
     .store = [](To to, Value value) { to.dedup_window_ms = value.number32(); },
     .help = "How long a partition remembers message ids, so that it stores each id only once. 0 disables deduplication."},
    {.key = "min-acks", .choices = kAcksWords, .default_value = "none",
     .store = [](To to, Value value) { to.min_acks = value.index(); },
     .help = "The weakest acknowledgement level of a topic. If a producer requests a weaker level, the server waits for this one instead."},
    {.key = setting::kMinInSync, .type = kNumber, .least = 1, .most = limits::kMaxReplicationFactor,
     .store = [](To to, Value value) { to.min_in_sync = value.number32(); },
     .help = "The number of replicas that must be in sync for a partition to accept writes with acks quorum and to deliver new messages. "
             "The default is a majority of the replication factor, or 1 if the factor is 2. "
             "The value is capped at the replication factor, and is always 1 in an async topic.",
     .kafka = {.name = "min.insync.replicas", .broker_name = "min.insync.replicas",
               .help = "The number of in-sync replicas that acks=all requires, capped at the replication factor."}},
    {.key = "unclean-election", .choices = kSwitch, .default_value = "false",
     .store = [](To to, Value value) { to.unclean_election = is_on(value.text); },
     .help = "Whether an outdated replica becomes the main if all others have been offline for 5 seconds. This loses acknowledged messages.",
     .kafka = {.name = "unclean.leader.election.enable", .broker_name = "unclean.leader.election.enable",
               .help = "Whether an outdated replica may become the leader."}},
    {.key = setting::kPartitioner, .choices = batch::kPartitionerNames, .default_value = "xxh3",
     .store = [](To to, Value value) { to.partitioner = value.index(); },
     .help = "The hash function with which native producers choose the partition of a key. "
             "Use murmur2 to agree with Kafka's Java client, and crc32 to agree with librdkafka's default. "
             "A topic that is created through the Kafka protocol gets murmur2, unless it inherits this setting."},
    {.key = "timestamp-type", .choices = kTimestampTypes, .default_value = "create",
     .store = [](To to, Value value) { to.log_append_time = value.text == "append"; },
     .help = "The timestamp of messages from Kafka producers: the producer's (create), or the time at which the server stored them (append).",
     .kafka = {.name = "message.timestamp.type", .broker_name = "log.message.timestamp.type",
               .default_value = "CreateTime", .choices = kKafkaTimestampTypes,
               .help = "Whether messages keep the producer's timestamp."}},
    {.key = setting::kCleanupPolicy, .choices = kCleanupPolicies, .default_value = "delete",
     .store = [](To to, Value value) { to.compaction.policy = cleanup_policy_of(value.text); },
     .help = "What removes old messages: retention (delete), compaction (compact), or both. "
             "Compaction keeps the last message of each key. With compact alone, no retention policy applies. "
             "Dead-letter topics are never compacted.",
     .kafka = {.name = "cleanup.policy", .broker_name = "log.cleanup.policy", .help = "Whether retention, compaction or both remove old messages."}},
    {.key = "tombstone-retention-ms", .type = kNumber, .default_value = "86400000",
     .store = [](To to, Value value) { to.compaction.tombstone_retention_ms = value.duration_ms(); },
     .help = "How long a compacted topic keeps a tombstone after every replica has removed the earlier messages of its key. "
             "A consumer that falls further behind can miss the deletion.",
     .kafka = {.name = "delete.retention.ms", .broker_name = "log.cleaner.delete.retention.ms",
               .help = "How long a compacted topic keeps a tombstone."}},
    {.key = setting::kMinCompactionLagMs, .type = kNumber, .default_value = "0",
     .store = [](To to, Value value) { to.compaction.min_lag_ms = value.duration_ms(); },
     .help = "How long a message is kept before compaction may remove it.",
     .kafka = {.name = "min.compaction.lag.ms", .broker_name = "log.cleaner.min.compaction.lag.ms"}},
    {.key = setting::kMaxCompactionLagMs, .type = kNumber, .default_value = "0",
     .store = [](To to, Value value) {
       const bool is_limit = value.number() > 0 && value.number() < limits::kMaxRetentionMs;
       to.compaction.max_lag_ms = is_limit ? value.number() : kNotSet;
     },
     .help = "How long a message may wait for compaction before a pass starts regardless of min-dirty-ratio. 0 means no limit.",
     .kafka = {.name = "max.compaction.lag.ms", .broker_name = "log.cleaner.max.compaction.lag.ms",
               .default_value = "9223372036854775807", .default_is_zero = true,
               .help = "How long a message may wait for compaction."}},
    {.key = "min-dirty-ratio", .type = kRatio, .default_value = "0.5",
     .store = [](To to, Value value) { to.compaction.min_dirty_ratio = ratio_of(value.text); },
     .help = "The share of a partition's bytes that must be waiting for compaction before a pass starts. "
             "A lower value saves disk space, but rewrites the partition more often.",
     .kafka = {.name = "min.cleanable.dirty.ratio", .broker_name = "log.cleaner.min.cleanable.ratio",
               .help = "The share of a partition that must be waiting for compaction before a pass starts."}},
    {.key = setting::kKeyIndex, .choices = kSwitch, .default_value = "false",
     .store = [](To to, Value value) { to.key_index = is_on(value.text); },
     .help = "Whether keys can be looked up and written conditionally. This implies acks quorum, and fixes the partition count."},
    {.key = setting::kProtected, .choices = kSwitch, .default_value = "false",
     .store = [](To to, Value value) { to.is_protected = is_on(value.text); },
     .help = "Whether deleting or purging a topic, stricter retention or compaction, and permanently deleting its schemas are rejected, even for administrators. The current policy continues."},
    {.key = setting::kProtectDeadLetters, .choices = kSwitch, .default_value = "false",
     .help = "Whether a topic that is protected also protects its dead-letter topic."},
    {.key = setting::kReadOnly, .choices = kSwitch, .default_value = "false",
     .store = [](To to, Value value) { to.read_only = is_on(value.text); },
     .help = "Whether producers and redrives are rejected. This also suspends retention, including that of tombstones. Dead letters are still stored."},
    {.key = "retention-start", .type = kNumber, .most = INT64_MAX / 2'000, .default_value = "0",
     .store = [](To to, Value value) { to.retention_start_ms = value.number(); },
     .help = "A time in milliseconds since 1970, which is set by mirror promote, and when a protected topic stops being read-only. "
             "Retention counts the age of earlier messages and tombstones from this time, "
             "and deletes them by size only when the later ones alone exceed the limit."},
    {.key = "backup", .choices = kSwitch, .default_value = "true",
     .store = [](To to, Value value) { to.backup = is_on(value.text); },
     .help = "Whether backups include the topic's messages. They always do if the topic has been tiered or restored."},
    {.key = setting::kTiering, .choices = kSwitch, .default_value = "false",
     .store = [](To to, Value value) { to.tiering.enabled = is_on(value.text); },
     .help = "Whether old messages are kept only in the object store. Compacted topics stay on the disks.",
     .kafka = {.name = "remote.storage.enable", .help = "Whether old messages are kept only in the object store."}},
    {.key = "local-retention-ms", .type = kLimit, .default_value = "86400000",
     .store = [](To to, Value value) { to.tiering.local_ms = value.duration_ms(); },
     .help = "How long the messages of a tiered topic stay on the disks, or -1 for no limit.",
     .kafka = {.name = "local.retention.ms", .broker_name = "log.local.retention.ms",
               .default_value = "-2", .default_removes = true,
               .help = "How long tiered messages stay on the disks.", .remark = " (one day), which -2 removes"}},
    {.key = "local-retention-bytes", .type = kLimit, .default_value = "-1",
     .store = [](To to, Value value) { to.tiering.local_bytes = value.number(); },
     .help = "How many bytes of each partition of a tiered topic stay on the disks, or -1 for no limit.",
     .kafka = {.name = "local.retention.bytes", .broker_name = "log.local.retention.bytes",
               .default_value = "-2", .default_removes = true,
               .help = "How many bytes of a tiered partition stay on the disks.", .remark = ", which -2 removes"}},
    {.key = "tolerated-lag-ms", .type = kNumber, .least = 1'000, .most = 366 * 86'400'000ULL, .default_value = "60000",
     .help = "How long a message may wait for a subscription or a Kafka group before the lag is a problem. "
             "Raise it for a topic whose consumers run only from time to time."},
    {.key = setting::kEncryption, .original = "IsEncryptionEnabled", .choices = kSwitch, .default_value = "false",
     .settable = kTenant,
     .store = [](To to, Value value) { to.encryption = is_on(value.text); },
     .help = "Whether clients must use TLS to access the tenant's topics."},
    {.key = setting::kAuthorization, .original = "IsAuthorizationEnabled", .choices = kChecks, .settable = kComponent,
     .store = [](To to, Value value) { to.authorization = authorization_of(value.text); },
     .help = "Whether permissions are checked. With report, requests that lack a permission are logged but allowed. If it is not set, the server option of the same name applies. The option require-auth overrides both."},
    {.key = setting::kUserNames, .type = kPatterns, .settable = kTenant,
     .help = "The names of users that only this tenant may claim, such as those in its certificates or from an identity provider. "
             "If patterns of several tenants match a name, the longest one applies. Only a cluster administrator can set this."},
    {.key = "quota-bytes-in", .type = kNumber, .most = kMaxQuota, .default_value = "0", .settable = kTenant,
     .help = "The bytes per second that the tenant's clients may send to each node. 0 means no limit."},
    {.key = "quota-bytes-out", .type = kNumber, .most = kMaxQuota, .default_value = "0", .settable = kTenant,
     .help = "The bytes per second that each node sends to the tenant's clients. 0 means no limit."},
    {.key = "quota-requests", .type = kNumber, .most = kMaxQuota, .default_value = "0", .settable = kTenant,
     .help = "The requests per second that the tenant's clients may send to each node. 0 means no limit."},
    {.key = "quota-connections", .type = kNumber, .most = kMaxQuota, .default_value = "0", .settable = kTenant,
     .help = "The number of connections that the tenant's clients may have to each node. 0 means no limit."},
    {.key = setting::kSchemaValidation, .original = "EnforceSchemaValidation", .choices = kValidations,
     .true_means = "payload", .default_value = "false",
     .store = [](To to, Value value) { to.schema_validation = SchemaValidation{value.index()}; },
     .help = "Whether a payload must name a schema of the subject TOPIC-value (id), and also match it (payload, or true)."},
};
// clang-format on

}  // namespace setting_table

std::string quoted(std::string_view text) {
  constexpr std::size_t kShown = 80;
  std::string out = "'";
  for (const char c : text.substr(0, kShown)) out += c >= 0x20 && c < 0x7f ? c : '?';
  if (text.size() > kShown) out += "…";
  return out + "'";
}

std::span<const SettingKey> setting_keys() { return setting_table::kKeys; }

std::size_t max_kafka_config_bytes(std::string_view key) {
  const bool lists_replicas = key.ends_with(".throttled.replicas");
  return lists_replicas ? key.size() + INT16_MAX : limits::kMaxKafkaConfigBytes;
}

bool SettingKey::is_switch() const { return std::ranges::equal(choices, setting_table::kSwitch); }

std::int64_t SettingValue::number() const {
  return text == "-1" ? kNotSet : static_cast<std::int64_t>(number_of(text));
}

std::int64_t SettingValue::duration_ms() const {
  return std::min(number(), limits::kMaxRetentionMs);
}

std::uint8_t SettingValue::index() const {
  return static_cast<std::uint8_t>(std::ranges::find(choices, text) - choices.begin());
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

CleanupPolicy cleanup_policy_of(std::string_view value) {
  if (!value.contains("compact")) return CleanupPolicy::kDelete;
  return value.contains("delete") ? CleanupPolicy::kCompactAndDelete : CleanupPolicy::kCompact;
}

double ratio_of(std::string_view value) {
  double ratio = 0;
  const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), ratio);
  return error == std::errc{} && end == value.data() + value.size() ? ratio : -1;
}

}  // namespace andyx::server
