#include "clients/text/losses.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <mutex>
#include <set>
#include <tuple>
#include <utility>

#include "clients/text/progress.h"
#include "clients/text/show.h"
#include "protocol/auth/dead_letter_topic.h"
#include "protocol/base/lifetime.h"
#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "protocol/text/numbers.h"

namespace andyx::cli {
namespace {

// ---- A topic's policy before and after the changes ----

struct TopicPolicy {
  std::string cleanup = "delete", min_lag_ms = "0", tombstone_ms = "86400000";
  std::string read_only = "false", partitioner = "xxh3";
  std::string key_index = "false", is_protected = "false", retention_start = "0";
  client::RetentionPolicy retention{};

  bool compacts() const { return cleanup.contains("compact"); }
  std::int64_t start_ms() const {
    return std::clamp<std::int64_t>(parse_number<std::int64_t>(retention_start).value_or(0), 0,
                                    INT64_MAX / 1'000);
  }
  MessageLifetime lifetime() const {
    const auto duration_ms = [](const std::string& text) {
      return parse_number<std::int64_t>(text).value_or(-1);
    };
    return {retention.soft_ms, retention.hard_ms,       retention.size_bytes,
            compacts(),        duration_ms(min_lag_ms), duration_ms(tombstone_ms)};
  }
};

struct PolicySetting {
  std::string_view key;
  std::string TopicPolicy::* value;
  bool can_lose = true;
};
constexpr PolicySetting kPolicySettings[] = {{"cleanup-policy", &TopicPolicy::cleanup},
                                             {"min-compaction-lag-ms", &TopicPolicy::min_lag_ms},
                                             {"tombstone-retention-ms", &TopicPolicy::tombstone_ms},
                                             {"read-only", &TopicPolicy::read_only},
                                             {"retention-start", &TopicPolicy::retention_start},
                                             {"partitioner", &TopicPolicy::partitioner},
                                             {"key-index", &TopicPolicy::key_index, false},
                                             {"protected", &TopicPolicy::is_protected, false}};

std::optional<std::string> new_setting(const PolicyChange& change, std::string_view key) {
  std::optional<std::string> found;
  for (const auto& [name, value] : change.settings)
    if (name == key) found = value;
  if (!found) return found;
  for (char& c : *found) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return found;
}

bool can_lose_messages(const PolicyChange& change) {
  return change.retention || std::ranges::any_of(kPolicySettings, [&](const PolicySetting& each) {
           return each.can_lose && new_setting(change, each.key);
         });
}

bool is_topic_path(const std::string& path) { return std::ranges::count(path, '/') == 3; }

std::string enclosing_scope(const std::string& path) {
  return path.contains('/') ? path.substr(0, path.rfind('/')) : "*";
}

// Resolves inheritance as the server does. It reads a scope only if a removed value uncovers it,
// because the user may lack the permission.
class PolicyResolver {
 public:
  PolicyResolver(client::Admin admin, std::string topic)
      : scopes_(admin.scopes()), topic_(std::move(topic)) {}

  Result<TopicPolicy> policy_after(const PolicyChanges& changes) {
    TopicPolicy policy;
    for (const PolicySetting& setting : kPolicySettings) {
      const auto value = setting_after(changes, setting.key);
      ANDYX_TRY(value);
      if (!value->empty()) policy.*setting.value = *value;
    }
    if (is_dead_letter_topic(topic_)) {
      policy.cleanup = "delete";
      policy.key_index = "false";
    }
    if (policy.cleanup == "compact") return policy;
    const auto retention = retention_after(changes, policy.compacts());
    ANDYX_TRY(retention);
    policy.retention = *retention;
    return policy;
  }

 private:
  const Result<client::ScopeInfo>& current(const std::string& path) {
    const auto [entry, is_new] = known_.try_emplace(path);
    Result<client::ScopeInfo>& scope = entry->second;
    if (!is_new) return scope;
    scope = scopes_.retention(path);
    if (scope && path != "*") {
      auto with_settings = scopes_.settings(path);
      if (!with_settings) return scope = std::move(with_settings);
      scope->settings = std::move(with_settings->settings);
    }
    return scope;
  }

  static client::Setting setting_in(const client::ScopeInfo& scope, std::string_view key) {
    const auto found = std::ranges::find(scope.settings, key, &client::Setting::key);
    return found == scope.settings.end() ? client::Setting{} : *found;
  }

  // Returns an empty string for the default.
  Result<std::string> setting_after(const PolicyChanges& changes, std::string_view key) {
    std::optional<client::Setting> nearest;
    for (std::string path = topic_; path != "*"; path = enclosing_scope(path)) {
      const auto change = changes.find(path);
      const auto value = change == changes.end() ? std::nullopt : new_setting(change->second, key);
      if (value && !value->empty()) return *value;
      if (!nearest) {
        ANDYX_TRY(current(path));
        nearest = setting_in(*current(path), key);
      }
      if (nearest->origin != path) continue;
      if (!value) break;
      nearest.reset();
    }
    const auto of_cluster = changes.find("*");
    if (of_cluster != changes.end() &&
        (!nearest || nearest->origin.empty() || nearest->origin == "*")) {
      if (const auto value = new_setting(of_cluster->second, key)) return *value;
    }
    return nearest ? nearest->value : "";
  }

  Result<client::RetentionPolicy> retention_after(const PolicyChanges& changes, bool compacts) {
    constexpr client::RetentionPolicy kNone;
    const client::ScopeInfo* nearest = nullptr;
    for (std::string path = topic_;; path = enclosing_scope(path)) {
      const bool is_default = path == "*";
      if (is_default && compacts) return kNone;
      const auto change = changes.find(path);
      const auto policy = change == changes.end() ? std::nullopt : change->second.retention;
      if (policy && (*policy != kNone || is_default)) return *policy;
      // A compacted topic or scope does not show the cluster's default.
      if (nearest == nullptr ||
          (is_default && setting_in(*nearest, "cleanup-policy").value.contains("compact"))) {
        ANDYX_TRY(current(path));
        nearest = &*current(path);
      }
      if (!is_default && nearest->retention_origin != path) continue;
      if (!policy) return nearest->retention.value_or(kNone);
      nearest = nullptr;
    }
  }

  client::Scopes scopes_;
  std::string topic_;
  std::map<std::string, Result<client::ScopeInfo>> known_;  // the topic and the scopes above it
};

// ---- What a difference deletes ----

using Subscriptions = std::vector<client::SubscriptionInfo>;

Result<Subscriptions> describe_subscriptions(client::Admin& admin, const std::string& topic) {
  auto subscriptions = admin.list_subscriptions(topic);
  if (!subscriptions) return subscriptions;
  for (client::SubscriptionInfo& subscription : *subscriptions) {
    auto described = admin.describe_subscription(topic, subscription.name);
    if (!described) return std::unexpected(described.error());
    subscription = std::move(*described);
  }
  return subscriptions;
}

// Returns the highest number of delayed messages that any one subscription is waiting for.
std::uint64_t most_delayed(const Subscriptions& subscriptions) {
  std::uint64_t most = 0;
  for (const client::SubscriptionInfo& subscription : subscriptions) {
    std::uint64_t delayed = 0;
    for (const client::SubscriptionPartitionInfo& p : subscription.partitions) delayed += p.delayed;
    most = std::max(most, delayed);
  }
  return most;
}

// Returns, for each partition, the offset below which every subscription has acknowledged all
// messages.
std::vector<Offset> lowest_floors(const client::TopicInfo& topic,
                                  const Subscriptions& subscriptions) {
  std::vector<Offset> floors(topic.partitions.size(), kNoOffset);
  for (const client::SubscriptionInfo& subscription : subscriptions) {
    for (const client::SubscriptionPartitionInfo& p : subscription.partitions) {
      if (p.partition < floors.size()) floors[p.partition] = std::min(floors[p.partition], p.floor);
    }
  }
  return floors;
}

// Returns the offset of the first message that is at most `age_ms` old. A negative age is unset.
Result<Offset> first_retained(client::Admin& admin, const std::string& topic,
                              const client::PartitionInfo& partition, std::int64_t age_ms) {
  const TimeUs now_us = net::wall_time_us();
  if (age_ms < 0 || age_ms > now_us / 1'000 || partition.start_offset == partition.committed_offset)
    return partition.start_offset;
  const auto found =
      admin.lookup_offset(topic, partition.partition, client::Start::time(now_us - age_ms * 1'000));
  if (!found) return std::unexpected(found.error());
  return found->offset;
}

// Describes what the limits of `policy` delete from a topic; empty if nothing.
Result<std::string> excess_of(client::Admin& admin, const client::TopicInfo& topic,
                              const client::RetentionPolicy& policy, std::int64_t start_ms) {
  const std::int64_t elapsed_ms = std::max<std::int64_t>(net::wall_time_us() / 1'000 - start_ms, 0);
  const auto reached = [&](std::int64_t age_ms) { return age_ms > elapsed_ms ? -1 : age_ms; };
  const auto subscriptions = describe_subscriptions(admin, topic.topic);
  if (!subscriptions) return std::unexpected(subscriptions.error());
  const std::vector<Offset> floors = lowest_floors(topic, *subscriptions);
  const auto max_bytes = static_cast<std::uint64_t>(policy.size_bytes);
  std::uint64_t messages = 0, bytes = 0;
  for (const client::PartitionInfo& p : topic.partitions) {
    if (!p.note.empty()) return fail(ErrorCode::kUnreachable, p.note);
    const auto hard = first_retained(admin, topic.topic, p, reached(policy.hard_ms));
    if (!hard) return std::unexpected(hard.error());
    const auto soft = first_retained(admin, topic.topic, p, reached(policy.soft_ms));
    if (!soft) return std::unexpected(soft.error());
    const Offset start = std::max(*hard, std::min(*soft, floors.at(p.partition)));
    messages += start - std::min(start, p.start_offset);
    const std::uint64_t size = p.bytes + tiered_bytes(p);
    if (policy.size_bytes < 0 || size <= max_bytes) continue;
    // The size limit waits for messages from after retention-start.
    if (start_ms == 0 ||
        first_retained(admin, topic.topic, p, elapsed_ms).value_or(0) < p.committed_offset)
      bytes += size - max_bytes;
  }
  std::string text = messages > 0 ? "up to " + counted(messages, "message") + " by age" : "";
  if (bytes > 0) {
    text += (text.empty() ? "about " : ", about ") +
            tools::short_bytes(static_cast<double>(bytes)) + " by size";
  }
  if (!text.empty()) text += " immediately";
  const std::uint64_t delayed = most_delayed(*subscriptions);
  if (delayed > 0 && policy.hard_ms >= 0) {
    text += (text.empty() ? "up to " : ", and up to ") + counted(delayed, "delayed message") +
            " that the hard limit may delete before the due time";
  }
  return text;
}

bool resumes_retention(const TopicPolicy& before, const TopicPolicy& after) {
  return (before.read_only == "true" && after.read_only != "true") ||
         after.start_ms() < before.start_ms();
}

ShortenedLifetime shortened_by(const TopicPolicy& before, const TopicPolicy& after) {
  return compare_lifetimes(before.lifetime(), after.lifetime());
}

Result<std::string> loss_by_retention(client::Admin& admin, const client::TopicInfo& topic,
                                      const TopicPolicy& before, const TopicPolicy& after) {
  const bool resumes = resumes_retention(before, after);
  const ShortenedLifetime shorter = shortened_by(resumes ? TopicPolicy{} : before, after);
  if (!shorter.by_retention()) return "";
  // What the other limits delete is not a result of the change.
  auto text = excess_of(admin, topic,
                        {.soft_ms = shorter.soft ? after.retention.soft_ms : -1,
                         .hard_ms = shorter.hard ? after.retention.hard_ms : -1,
                         .size_bytes = shorter.size ? after.retention.size_bytes : -1},
                        after.start_ms());
  ANDYX_TRY(text);
  if (!text->empty() && after.read_only == "true") *text += " after read-only is turned off";
  if (before.compacts() && before.cleanup != after.cleanup &&
      before.retention == client::RetentionPolicy{}) {
    return (text->empty() ? "later" : *text) +
           ", because the retention policy will apply even to the last message of a key";
  }
  if (!text->empty() && resumes) *text += ", because retention resumes";
  return text;
}

std::string loss_by_compaction(const client::Admin& admin, const client::TopicInfo& topic,
                               const ShortenedLifetime& shorter) {
  const MessageCount messages = messages_before(admin, topic);
  if (messages == std::uint64_t{0}) return "";
  const std::string start = "of " + counted_or_unknown(messages, "message");
  if (shorter.compaction)
    return start + ", all but the last one of each key, even if they have not been consumed";
  if (shorter.compaction_lag || shorter.tombstones)
    return start + ", the replaced ones or tombstones that are beyond the new, shorter time";
  return "";
}

bool was_ever_written(const client::TopicInfo& topic) {
  return std::ranges::any_of(topic.partitions, [](const client::PartitionInfo& p) {
    return !p.note.empty() || p.committed_offset > 0 || p.bytes > 0;
  });
}

// Returns true if the change removes a value for which the topic then inherits a stricter one.
bool uncovers_stricter_value(const PolicyChange& change, const ShortenedLifetime& shorter) {
  return (shorter.by_retention() && change.retention == client::RetentionPolicy{}) ||
         (shorter.compaction && new_setting(change, "cleanup-policy") == "") ||
         (shorter.compaction_lag && new_setting(change, "min-compaction-lag-ms") == "") ||
         (shorter.tombstones && new_setting(change, "tombstone-retention-ms") == "");
}

Result<Losses> losses_of_topic(client::Admin admin, const std::string& path,
                               const PolicyChanges& changes) {
  using enum Loss::Effect;
  PolicyResolver resolver(admin, path);
  const auto before = resolver.policy_after({});
  ANDYX_TRY(before);
  auto after = resolver.policy_after(changes);
  ANDYX_TRY(after);
  // The server restarts the retention of a protected topic that becomes writable.
  if (after->is_protected == "true" && before->read_only == "true" && after->read_only != "true" &&
      before->start_ms() == after->start_ms())
    after->retention_start =
        std::to_string(std::max(after->start_ms(), net::wall_time_us() / 1'000));
  const bool is_shorter = shortened_by(*before, *after).any();
  const bool moves_keys = before->partitioner != after->partitioner;
  Losses losses;
  if (!is_shorter && !moves_keys && !resumes_retention(*before, *after)) return losses;
  const auto topic = admin.describe_topic(path);
  ANDYX_TRY(topic);
  const auto add = [&](Loss::Effect effect, const std::string& detail) {
    if (!detail.empty()) losses.push_back({effect, path, detail});
  };
  if (moves_keys && topic->partitions.size() > 1)
    add(kMovesKeys,
        stranded_messages(admin, *topic, after->compacts(), after->key_index == "true"));
  if (is_shorter && before->is_protected == "true" && after->is_protected == "true") {
    const auto [first, last] = changes.equal_range(path);
    auto without_scopes = resolver.policy_after(PolicyChanges(first, last));
    ANDYX_TRY(without_scopes);
    if (shortened_by(*before, *without_scopes).any() ||
        (first != last && uncovers_stricter_value(first->second, shortened_by(*before, *after)))) {
      if (!was_ever_written(*topic)) return losses;
      return Losses{{kRejected, path, "it is protected, and would delete its messages sooner"}};
    }
    add(kKept, "it is protected, and keeps at least its current policy");
    without_scopes->read_only = after->read_only;
    without_scopes->retention_start = after->retention_start;
    after = std::move(without_scopes);
  }
  add(kDeletes, loss_by_compaction(admin, *topic, shortened_by(*before, *after)));
  const auto expired = loss_by_retention(admin, *topic, *before, *after);
  ANDYX_TRY(expired);
  add(kDeletes, *expired);
  return losses;
}

Result<Losses> losses_by_max_age(client::Admin admin, const std::string& topic,
                                 const std::string& name, std::uint64_t age_ms) {
  const TimeUs now_us = net::wall_time_us();
  if (age_ms == 0 || std::cmp_greater_equal(age_ms, now_us / 1'000)) return Losses{};
  const auto subscription = admin.describe_subscription(topic, name);
  ANDYX_TRY(subscription);
  const std::uint64_t current_ms = subscription->delivery.max_age_ms.value_or(0);
  if (current_ms != 0 && current_ms <= age_ms) return Losses{};
  const auto oldest = client::Start::time(now_us - (static_cast<TimeUs>(age_ms) * 1'000));
  std::uint64_t expiring = 0;
  for (const client::SubscriptionPartitionInfo& p : subscription->partitions) {
    if (!is_reported(p)) return fail(ErrorCode::kUnreachable, "a partition is unavailable");
    if (p.lag_messages == 0) continue;
    const auto kept = admin.lookup_offset(topic, p.partition, oldest);
    ANDYX_TRY(kept);
    expiring += std::min(kept->offset - std::min(kept->offset, p.floor), p.lag_messages);
  }
  if (expiring == 0) return Losses{};
  return Losses{{Loss::Effect::kSkips, topic,
                 "the subscription " + name + " will skip up to " +
                     counted(expiring, "unacknowledged message") + " immediately"}};
}

struct EffectWords {
  const char *code, *heading;
};
constexpr std::array kEffectWords = {
    EffectWords{"rejected", "This change will be rejected:\n"},
    EffectWords{"deletes", "This change deletes stored messages:\n"},
    EffectWords{"skips", "The new maximum age makes messages expire:\n"},
    EffectWords{"moves_keys",
                "This change moves keys to other partitions. Unless their messages are already "
                "there, copy the topic to a new one instead.\n"},
    EffectWords{"unknown", "This change may delete stored messages:\n"},
    EffectWords{"kept", "This change does not apply to all topics:\n"}};

}  // namespace

Losses find_losses(const client::Admin& admin, const PolicyChanges& changes,
                   const ForEachIndex& for_each) {
  client::Admin cluster = admin;
  Losses losses;
  const auto add_unknown = [&losses](const std::string& path, const Error& error) {
    if (error.code != ErrorCode::kUnknownTopic && error.code != ErrorCode::kUnknownScope &&
        error.code != ErrorCode::kUnknownSubscription && error.code != ErrorCode::kBadName)
      losses.push_back(
          {Loss::Effect::kUnknown, path, "could not be checked (" + error.message + ')'});
  };
  std::set<std::pair<std::string, std::string>> affected;  // topics, with a subscription or without
  for (const auto& [path, change] : changes) {
    for (const auto& age : change.max_ages_ms) affected.emplace(path, age.first);
    if (!can_lose_messages(change)) continue;
    if (is_topic_path(path)) {
      affected.emplace(path, "");
    } else if (const auto listed = cluster.list_topics(path == "*" ? "" : path + '/')) {
      for (const client::TopicInfo& topic : *listed) affected.emplace(topic.topic, "");
    } else {
      add_unknown(path, listed.error());
    }
  }
  std::mutex mutex;  // guards `losses`
  const std::vector checks(affected.begin(), affected.end());
  const Status checked = for_each(checks.size(), [&](std::size_t index) -> Status {
    const auto& [topic, name] = checks[index];
    const auto found = name.empty() ? losses_of_topic(admin, topic, changes)
                                    : losses_by_max_age(admin, topic, name,
                                                        changes.at(topic).max_ages_ms.at(name));
    const std::lock_guard lock(mutex);
    if (found)
      losses.insert(losses.end(), found->begin(), found->end());
    else
      add_unknown(topic, found.error());
    return {};
  });
  if (!checked) add_unknown(changes.begin()->first, checked.error());
  std::ranges::sort(losses, {},
                    [](const Loss& each) { return std::tie(each.effect, each.path, each.detail); });
  return losses;
}

std::string losses_text(const Losses& losses) {
  constexpr std::size_t kMaxListed = 20;
  std::string text;
  std::size_t listed = 0;
  for (std::size_t i = 0; i < losses.size(); ++i) {
    const Loss& loss = losses[i];
    if (i == 0 || losses[i - 1].effect != loss.effect) {
      text += kEffectWords.at(std::to_underlying(loss.effect)).heading;
      listed = 0;
    }
    if (++listed == kMaxListed + 1) text += "  and more topics\n";
    if (listed > kMaxListed) continue;
    const std::string scope = loss.path == "*" ? "the cluster" : loss.path;
    text += "  " + (is_topic_path(loss.path) ? topic_url(loss.path) : "topics of " + scope) + ": " +
            loss.detail + '\n';
  }
  return text;
}

Json losses_json(const Losses& losses) {
  constexpr std::size_t kMaxListed = 100;
  Json list = Json::array();
  for (const Loss& loss : losses) {
    if (list.size() == kMaxListed) break;
    list.push_back({{"path", loss.path},
                    {"effect", kEffectWords.at(std::to_underlying(loss.effect)).code},
                    {"detail", loss.detail}});
  }
  return {{"losses", std::move(list)}, {"text", losses_text(losses)}};
}

MessageCount messages_before(client::Admin admin, const Result<client::TopicInfo>& topic,
                             const client::Start& end, std::optional<std::uint32_t> partition) {
  if (!topic) return std::nullopt;
  std::uint64_t count = 0;
  for (const client::PartitionInfo& p : topic->partitions) {
    if (partition && *partition != p.partition) continue;
    if (!p.note.empty()) return std::nullopt;
    Offset offset = p.committed_offset;
    if (end.kind != client::Start::Kind::kLatest && offset > p.start_offset) {
      const auto found = admin.lookup_offset(topic->topic, p.partition, end);
      if (!found && found.error().code != ErrorCode::kOffsetOutOfRange) return std::nullopt;
      offset = found ? found->offset : p.start_offset;
    }
    count += offset - std::min(offset, p.start_offset);
  }
  return count;
}

std::string counted_or_unknown(MessageCount count, const std::string& thing) {
  return count ? counted(*count, thing) : "an unknown number of " + thing + 's';
}

std::string stranded_messages(const client::Admin& admin, const client::TopicInfo& topic,
                              bool is_compacted, bool is_indexed) {
  const MessageCount messages = messages_before(admin, topic);
  if ((!is_compacted && !is_indexed) || messages == std::uint64_t{0}) return "";
  std::string text =
      "of " + counted_or_unknown(messages, "message") + ", those whose key moves can no longer be ";
  if (is_indexed) text += is_compacted ? "looked up, or " : "looked up";
  if (is_compacted) text += "replaced or deleted by a new message";
  return is_indexed ? text + "; the key index is built again" : text;
}

}  // namespace andyx::cli
