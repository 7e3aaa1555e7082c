#include "tests/sim/cluster/combined/features.h"

#include <algorithm>

#include "protocol/base/try.h"
#include "server/core/metadata/setting_keys.h"
#include "tests/sim/cluster/nodes/cluster.h"

namespace andyx::simulation::combined {
namespace {

// If this does not compile, you have added a setting. Add it to features() or to kIrrelevant, and
// then here.
[[maybe_unused]] void list_settings(const server::EffectiveSettings& topic,
                                    const server::DeliveryPolicy& subscription) {
  [[maybe_unused]] const auto& [tenant_active, creates_subscriptions, creates_producers,
                                dedup_window, max_message_bytes, retention, authorization,
                                encryption, min_acks, min_in_sync, partitioner, timestamp_type,
                                compaction, unclean_election, size_is_floor, kafka, backup, tiering,
                                schema_validation, is_protected, read_only, key_index,
                                retention_start] = topic;
  [[maybe_unused]] const auto& [soft, hard, size] = retention;
  [[maybe_unused]] const auto& [policy, tombstone_retention, min_lag, max_lag, ratio] = compaction;
  [[maybe_unused]] const auto& [is_tiered, local_ms, local_bytes] = tiering;
  [[maybe_unused]] const auto& [queue, ack_timeout, backoff, max_backoff, max_deliveries,
                                delete_after_idle, where, key, max_unconfirmed_acks, max_rate,
                                max_age, dead_letter_expired, paused_until] = subscription;
}

constexpr std::string_view kIrrelevant[] = {
    // They only decide whether a request is admitted.
    "product-auto-create", "component-auto-create", "topic-auto-create", "subscription-auto-create",
    "producer-auto-create", "default-partitions", "encryption", "authorization", "user-names",
    "quota-bytes-in", "quota-bytes-out", "quota-requests", "quota-connections",
    "protect-dead-letters",
    // It only postpones deletions.
    "retention-start",
    // It only postpones problems.
    "tolerated-lag-ms",
    // They change which faults may lose messages. Other workloads and drills check that.
    "min-acks", "min-in-sync", "unclean-election"};

struct Change {
  Ledger& ledger;
  client::Client& client;
  Rng& rng;
  client::Admin admin = client.admin();

  std::uint32_t off_or(std::uint32_t least, std::uint32_t most) const {
    return rng.one_in(3) ? 0 : static_cast<std::uint32_t>(rng.between(least, most));
  }
  const char* any_topic() const {
    return ledger.uses("outputs") && rng.one_in(2) ? kTarget : kSource;
  }
  Status alter(const client::SubscriptionChange& change) {
    ANDYX_TRY(admin.alter_subscription(kSource, kWorkers, change));
    return {};
  }
};

void lower(std::optional<std::int64_t>& limit, std::int64_t to) {
  if (to > 0) limit = std::min(limit.value_or(to), to);
}

template <std::int64_t client::RetentionPolicy::* kLimit>
Status change_retention(Change& change) {
  client::RetentionPolicy policy;
  policy.*kLimit = change.off_or(500, 8'000);
  Policies& policies = change.ledger.policies;
  lower(policies.soft_us, policy.soft_ms * 1'000);
  lower(policies.hard_us, policy.hard_ms * 1'000);
  lower(policies.size_bytes, policy.size_bytes);
  note("the limit is {}", policy.*kLimit);
  ANDYX_TRY(policy.*kLimit == 0 ? change.admin.scopes().delete_retention(kSource)
                                : change.admin.scopes().set_retention(kSource, policy));
  return {};
}

Status purge(Change& change) {
  const auto& stored = change.ledger.stored;
  if (stored.empty()) return {};
  const auto [partition, offset] =
      std::next(stored.begin(), static_cast<int>(change.rng.below(stored.size())))->first;
  Offset& purged = change.ledger.policies.purged_to[partition];
  purged = std::max(purged, offset);
  return change.admin.purge_topic(kSource, client::Start::offset(offset),
                                  static_cast<std::int32_t>(partition));
}

Status cancel(Change& change) {
  for (auto& [at, message] : change.ledger.stored) {
    if (change.ledger.sent[message.id].due_us < net::wall_time_us() ||
        std::exchange(message.may_be_cancelled, true))
      continue;
    ANDYX_TRY(change.admin.cancel_message(kSource, at.first, at.second));
    message.is_cancelled = true;
    break;
  }
  return {};
}

Status change_type(Change& change) {
  using enum client::SubscriptionType;
  const auto type =
      change.rng.pick<client::SubscriptionType>({kUnique, kFailover, kShared, kQueue});
  const bool is_resilient = type != kQueue && change.rng.one_in(2);
  change.ledger.policies.limits_deliveries |= type == kQueue;
  return change.alter({type,
                       is_resilient ? client::SubscriptionMode::kResilient
                                    : client::SubscriptionMode::kNonresilient,
                       type >= kShared && change.rng.one_in(2),
                       {.max_backoff_ms = 2'000, .max_unconfirmed_acks = change.off_or(1, 8)}});
}

Status change_retries(Change& change) {
  change.ledger.policies.limits_deliveries = true;
  return change.alter({.delivery = {change.off_or(1'000, 3'000), change.off_or(1, 3),
                                    change.off_or(10, 500), 2'000}});
}

Status change_filter(Change& change) {
  change.ledger.policies.filters = true;
  return change.alter({.delivery = {.where = change.rng.one_in(2) ? "" : "@key < 5",
                                    .key = change.rng.one_in(4) ? "0" : ""}});
}

Status change_max_age(Change& change) {
  const std::uint32_t age_ms = change.off_or(300, 5'000);
  lower(change.ledger.policies.max_age_us, TimeUs{age_ms} * 1'000);
  return change.alter(
      {.delivery = {.max_age_ms = age_ms, .dead_letter_expired = change.rng.one_in(2)}});
}

Status change_rate(Change& change) {
  return change.alter({.delivery = {.max_rate = change.off_or(3, 30)}});
}

Status change_pause(Change& change) {
  ANDYX_TRY(change.rng.one_in(2)
                ? change.admin.resume_subscription(kSource, kWorkers)
                : change.admin.pause_subscription(kSource, kWorkers, change.off_or(100, 5'000)));
  return {};
}

// It has no consumer, so it holds back soft retention until it is deleted.
Status add_temporary(Change& change) {
  const auto created = change.admin.create_subscription(
      kSource, "temporary",
      {.start = client::Start::earliest(), .delivery = {.delete_after_idle_ms = 3'000}});
  if (created || created.error().code == ErrorCode::kSubscriptionExists) return {};
  // If faults delay the response for that long, it has already been deleted again.
  if (created.error().code == ErrorCode::kUnknownSubscription) return {};
  return std::unexpected(created.error());
}

Status switch_worker(Change& change) {
  change.ledger.has_worker = !change.ledger.has_worker;
  return {};
}

Status redrive(Change& change) {
  const Status status =
      change.client.dead_letters(kSource).redrive({.count = 5}, {change.rng.one_in(3)}).status;
  return status || status.error().code != ErrorCode::kUnknownTopic ? status : Status{};
}

Status add_partitions(Change& change) {
  ANDYX_TRY(change.admin.alter_topic(change.any_topic(), change.rng.one_in(2) ? 2 : 3));
  return {};
}

struct Feature {
  std::string_view name;
  Status (*command)(Change&) = nullptr;
  // The values that each setting can get. The clients use a feature that has neither.
  std::map<std::string, std::vector<std::string>> settings{};
};

const std::vector<Feature>& features() {
  static const std::vector<Feature> all{
      {"compaction",
       nullptr,
       {{"cleanup-policy", {"compact", "compact,delete", "delete"}},
        {"tombstone-retention-ms", {"1000", ""}},
        {"min-compaction-lag-ms", {"0", "1000"}},
        {"max-compaction-lag-ms", {"1000", "4000"}},
        {"min-dirty-ratio", {"0.01", ""}}}},
      {"tiering",
       nullptr,
       {{"tiering", {"true", "true", "false"}},
        {"local-retention-ms", {"0", "2000", "-1"}},
        {"local-retention-bytes", {"1000", ""}}}},
      {"backups", nullptr, {{"backup", {"true", "false"}}}},
      {"keys", nullptr, {{"key-index", {"true", "true", "true", "false"}}}},
      {"partitioners", nullptr, {{"partitioner", {"xxh3", "murmur2", "crc32"}}}},
      {"schemas", nullptr, {{"schema-validation", {"id", "payload", "false"}}}},
      {"protection", nullptr, {{"protected", {"true", "false"}}}},
      {"read-only", nullptr, {{"read-only", {"true", "false"}}}},
      {"mirror", nullptr, {{"read-only", {"true", "false"}}}},
      {"message-ids", nullptr, {{"dedup-window-ms", {"5000", "0"}}}},
      {"size-limits", nullptr, {{"max-message-bytes", {"8", "40", "", ""}}}},
      {"transactions", nullptr, {{"timestamp-type", {"create", "append"}}}},
      {"soft-retention", change_retention<&client::RetentionPolicy::soft_ms>},
      {"hard-retention", change_retention<&client::RetentionPolicy::hard_ms>},
      {"size-retention", change_retention<&client::RetentionPolicy::size_bytes>},
      {"purges", purge},
      {"delays", cancel},
      {"types", change_type},
      {"retries", change_retries},
      {"filters", change_filter},
      {"max-age", change_max_age},
      {"rate-limits", change_rate},
      {"pauses", change_pause},
      {"temporary", add_temporary},
      {"absent-worker", switch_worker},
      {"dead-letters", redrive},
      {"partitions", add_partitions},
      {"ttl"},
      {"outputs"},
      {"disk-moves"},
      {"restores"},
      {"share-groups"}};
  return all;
}

Status change_settings(Change& change, const Feature& feature) {
  const char* const topic = change.any_topic();
  std::vector<std::pair<std::string, std::string>> chosen;
  for (const auto& [key, values] : feature.settings) {
    const std::string& value = chosen.emplace_back(key, change.rng.pick(values)).second;
    note("{}: {}={}", topic, key, value);
    if (std::string_view(topic) != kSource) continue;
    change.ledger.policies.compacts |= value.starts_with("compact");
    change.ledger.policies.omits_backups |= key == "backup" && value == "false";
  }
  ANDYX_TRY(change.admin.scopes().set_settings(topic, chosen));
  return {};
}

}  // namespace

void change_feature(Ledger& ledger, client::Client& client, Rng& rng) {
  std::vector<const Feature*> possible;
  for (const Feature& feature : features()) {
    if (ledger.uses(feature.name) && (feature.command != nullptr || !feature.settings.empty()))
      possible.push_back(&feature);
  }
  if (possible.empty()) return;
  const Feature& feature = *rng.pick(possible);
  note("changes {}", feature.name);
  Change change{ledger, client, rng};
  const Policies before = ledger.policies;
  const Status changed =
      feature.command != nullptr ? feature.command(change) : change_settings(change, feature);
  // With faults, an earlier attempt may have succeeded.
  if (!changed && changed.error().code == ErrorCode::kProtected &&
      ledger.world.plan().profile == Profile::kCalm)
    ledger.policies = before;
  if (!changed) return ledger.check_error(feature.name, changed.error());
  count(fmt::format("changed.{}", feature.name));
}

void remove_obstacles(Ledger& ledger, client::Admin& admin) {
  ledger.has_worker = true;
  // A protected topic would otherwise inherit the default that Twins may have set.
  if (ledger.uses("protection"))
    native::must("delete the default", admin.scopes().delete_retention("*"));
  native::must("delete retention", admin.scopes().delete_retention(kSource));
  for (const char* topic : {kSource, kTarget}) {
    native::must("set settings", admin.scopes().set_settings(
                                     topic, {{"read-only", "false"}, {"max-message-bytes", ""}}));
  }
  native::must("resume", admin.resume_subscription(kSource, kWorkers));
  native::must("alter", admin.alter_subscription(kSource, kWorkers, {.delivery = {.max_rate = 0}}));
}

}  // namespace andyx::simulation::combined

namespace andyx::simulation {

std::vector<std::string> feature_names() {
  std::vector<std::string> names;
  std::set<std::string_view> covered(std::begin(combined::kIrrelevant),
                                     std::end(combined::kIrrelevant));
  for (const combined::Feature& feature : combined::features()) {
    names.emplace_back(feature.name);
    for (const auto& setting : feature.settings) covered.insert(setting.first);
  }
  for (const server::SettingKey& setting : server::setting_keys())
    assert(covered.contains(setting.key) && "add the setting to features() or to kIrrelevant");
  return names;
}

}  // namespace andyx::simulation
