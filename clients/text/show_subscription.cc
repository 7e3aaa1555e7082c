#include <algorithm>
#include <map>

#include "clients/text/choices.h"
#include "clients/text/progress.h"
#include "clients/text/show.h"
#include "clients/text/show_text.h"
#include "clients/text/table.h"
#include "clients/text/time_text.h"
#include "protocol/base/blocked_reason.h"
#include "protocol/base/escaped_text.h"
#include "protocol/base/kafka_group_name.h"
#include "protocol/base/unconfirmed_acks.h"

namespace andyx::cli {
namespace {

std::string type_of(const client::SubscriptionInfo& subscription) {
  if (is_kafka_group(subscription.name)) return "kafka-group";
  return std::string(tools::type_choices().word_of(subscription.type));
}

// A Kafka group does not record when it was created, or when its members joined.
std::string time_if_known(TimeUs time_us) {
  return time_us == 0 ? "-" : tools::format_time_s(time_us);
}

Json time_or_null(TimeUs time_us) {
  return time_us == 0 ? Json() : Json(tools::format_time(time_us));
}

Json summary(const client::SubscriptionInfo& subscription) {
  return Json{{"topic", topic_url(subscription.topic)},
              {"subscription", subscription.name},
              {"subscription_id", subscription.subscription_id},
              {"type", type_of(subscription)},
              {"mode", tools::mode_choices().word_of(subscription.mode)},
              {"created", time_or_null(subscription.created_us)},
              {"key_ordered", subscription.key_ordered},
              {"ack_timeout_ms", subscription.delivery.ack_timeout_ms.value_or(0)},
              {"max_deliveries", subscription.delivery.max_deliveries.value_or(0)},
              {"backoff_ms", subscription.delivery.backoff_ms.value_or(0)},
              {"max_backoff_ms", subscription.delivery.max_backoff_ms.value_or(0)},
              {"where", subscription.delivery.where.value_or("")},
              {"key", subscription.delivery.key.value_or("")},
              {"delete_after_idle_ms", subscription.delivery.delete_after_idle_ms.value_or(0)},
              {"max_unconfirmed_acks", subscription.delivery.max_unconfirmed_acks.value_or(0)},
              {"max_rate", subscription.delivery.max_rate.value_or(0)},
              {"max_age_ms", subscription.delivery.max_age_ms.value_or(0)},
              {"dead_letter_expired", subscription.delivery.dead_letter_expired.value_or(false)},
              {"paused", subscription.paused},
              {"paused_until", time_or_null(subscription.paused_until_us)}};
}

// Shows short settings in milliseconds, because 30 ms would otherwise be rounded to "0.0 s".
std::string setting_duration(std::uint64_t ms) {
  return ms < 1000 ? std::to_string(ms) + " ms" : tools::format_duration_ms(ms);
}

// Returns a line with the settings that are turned on, or an empty string.
std::string delivery_line(const client::DeliverySettings& settings) {
  std::string text;
  const auto add = [&text](const std::string& part) { text += (text.empty() ? "" : ", ") + part; };
  if (const std::uint32_t ms = settings.ack_timeout_ms.value_or(0); ms > 0)
    add("ack timeout " + setting_duration(ms));
  if (const std::uint32_t ms = settings.backoff_ms.value_or(0); ms > 0) {
    const std::uint32_t max_ms = settings.max_backoff_ms.value_or(0);
    add("back-off " + setting_duration(ms) +
        (max_ms > ms ? " to " + setting_duration(max_ms) : ""));
  }
  if (const std::uint32_t limit = settings.max_deliveries.value_or(0); limit > 0)
    add("dead letter after " + counted(limit, "failure"));
  return text.empty() ? text : "retries: " + text + '\n';
}

// Returns the lines for the rate limit and for expiry, if they are turned on.
std::string control_lines(const client::DeliverySettings& settings) {
  std::string text;
  if (const std::uint32_t rate = settings.max_rate.value_or(0); rate > 0)
    text += "rate limit: " + counted(rate, "message") + " per second\n";
  if (const std::uint64_t ms = settings.max_age_ms.value_or(0); ms > 0)
    text += "maximum age: " + setting_duration(ms) + '\n';
  if (settings.dead_letter_expired.value_or(false))
    text += "expired messages become dead letters\n";
  return text;
}

std::string kind_of(const client::SubscriptionInfo& subscription) {
  return type_of(subscription) + (subscription.key_ordered ? ", key-ordered" : "");
}

std::string consumers_table(const client::SubscriptionInfo& subscription) {
  tools::Table table({"CONSUMER", "ADDRESS", ">PRIORITY", "ATTACHED", "ACTIVE-ON"});
  for (const client::ConsumerInfo& consumer : subscription.consumers) {
    table.add({consumer.name, consumer.address, std::to_string(consumer.priority),
               time_if_known(consumer.attached_us), ranges_text(consumer.active)});
  }
  return table.text();
}

Json consumers_json(const client::SubscriptionInfo& subscription) {
  Json json = Json::array();
  for (const client::ConsumerInfo& consumer : subscription.consumers) {
    json.push_back(Json{{"consumer", consumer.name},
                        {"address", consumer.address},
                        {"priority", consumer.priority},
                        {"attached", time_or_null(consumer.attached_us)},
                        {"active", consumer.active}});
  }
  return json;
}

std::string age(std::uint64_t ms) { return ms == 0 ? "-" : tools::short_duration_ms(ms); }

std::uint64_t total(const client::SubscriptionInfo& subscription,
                    std::uint64_t client::SubscriptionPartitionInfo::* count) {
  std::uint64_t sum = 0;
  for (const auto& p : subscription.partitions) sum += p.*count;
  return sum;
}

std::uint64_t total_lag(const client::SubscriptionInfo& subscription) {
  return total(subscription, &client::SubscriptionPartitionInfo::lag_messages);
}

// Marks a value that covers only the partitions that were reported: "12+?", or "?" for none.
std::string marked_if_partial(const client::SubscriptionInfo& subscription,
                              const std::string& value) {
  if (std::ranges::all_of(subscription.partitions, is_reported)) return value;
  return total_lag(subscription) == 0 ? "?" : value + "+?";
}

std::string lag_text(const client::SubscriptionInfo& subscription) {
  const std::uint64_t lag = total_lag(subscription);
  if (std::ranges::all_of(subscription.partitions, is_reported)) return counted(lag, "message");
  return lag == 0 ? "unknown" : "at least " + counted(lag, "message");
}

std::uint64_t oldest_lag(const client::SubscriptionInfo& subscription) {
  std::uint64_t age_ms = 0;
  for (const auto& p : subscription.partitions) age_ms = std::max(age_ms, p.lag_ms);
  return age_ms;
}

// The partitions for each value of `blocked`.
using Reasons = std::map<std::string, std::vector<std::uint32_t>>;

// Returns what keeps messages from being delivered. A partition without lag is left out, unless its
// main could not report the lag, or an open transaction hides it.
Reasons blocked_by(const client::SubscriptionInfo& subscription) {
  Reasons reasons;
  for (const auto& p : subscription.partitions) {
    const std::string_view code = blocked_reason(p.blocked).code;
    const bool hides_lag =
        !is_reported(p) || code == "open_transaction" || code == "awaiting_outputs";
    if (!p.blocked.empty() && (p.lag_messages > 0 || hides_lag))
      reasons[p.blocked].push_back(p.partition);
  }
  return reasons;
}

// A subscription that has delivered everything is caught up only after the acknowledgements.
BlockedReason shown_reason(std::string_view blocked, std::uint64_t in_flight) {
  BlockedReason reason = blocked_reason(blocked);
  if (reason.code == "caught_up" && in_flight > 0)
    reason.description = "waiting for acknowledgements";
  return reason;
}

// "no consumer is attached (partitions 0-2), …"; without partitions where it is true of all.
std::string reasons_text(const client::SubscriptionInfo& subscription, const Reasons& reasons,
                         std::string_view BlockedReason::* wording) {
  const std::uint64_t in_flight =
      total(subscription, &client::SubscriptionPartitionInfo::in_flight);
  std::string text;
  for (const auto& [reason, partitions] : reasons) {
    if (!text.empty()) text += ", ";
    text += shown_reason(reason, in_flight).*wording;
    if (partitions.size() < subscription.partitions.size())
      text += " (" + partitions_text(partitions) + ')';
  }
  return text;
}

struct OverallState {
  std::string code, description;
  bool healthy = true;
};

constexpr BlockedReason kPausedReason = blocked_reason("the subscription is paused");
constexpr BlockedReason kRateLimitedReason = blocked_reason("the rate limit is reached");
static_assert(kPausedReason.code == "paused" && kRateLimitedReason.code == "rate_limited");

// A pause is reported even without lag or consumers. Only faults are reported next to it.
OverallState paused_state(const client::SubscriptionInfo& subscription, Reasons reasons) {
  std::erase_if(reasons, [](const auto& entry) {
    const BlockedReason reason = blocked_reason(entry.first);
    return reason.healthy || reason.code == kPausedReason.code || reason.code == "no_consumer";
  });
  std::string text = subscription.paused_until_us == 0
                         ? std::string(kPausedReason.description)
                         : "paused until " + tools::format_time_s(subscription.paused_until_us);
  if (!reasons.empty())
    text += ", " + reasons_text(subscription, reasons, &BlockedReason::description);
  return {std::string(kPausedReason.code), std::move(text), false};
}

// Summarizes all partitions. A problem on any of them hides the normal waiting of the others.
OverallState overall_state(const client::SubscriptionInfo& subscription) {
  Reasons reasons = blocked_by(subscription);
  if (subscription.paused) return paused_state(subscription, std::move(reasons));
  if (reasons.empty()) {
    const BlockedReason state =
        blocked_reason(total_lag(subscription) == 0 ? "nothing to deliver" : "");
    return {std::string(state.code), std::string(state.description)};
  }
  const auto is_healthy = [](const auto& entry) { return blocked_reason(entry.first).healthy; };
  const bool healthy = std::ranges::all_of(reasons, is_healthy);
  if (!healthy) std::erase_if(reasons, is_healthy);
  // While the limit holds back some partitions, the others often wait for acknowledgements.
  const bool rate_limited = reasons.contains(std::string(kRateLimitedReason.text));
  return {std::string(rate_limited ? kRateLimitedReason.code
                                   : blocked_reason(reasons.begin()->first).code),
          reasons_text(subscription, reasons, &BlockedReason::description), healthy};
}

std::string ack_limit_remedy(const client::SubscriptionInfo& subscription, std::uint32_t limit,
                             bool is_own) {
  if (limit >= limits::kMaxUnconfirmedAcks)
    return "A higher limit is not supported, so add partitions or move the consumer closer.";
  const std::string how =
      is_own ? "The consumer has set this limit, so raise its option max_unconfirmed_acks."
             : "To raise the limit, run andyx-cli subscription alter " +
                   topic_url(subscription.topic) + ' ' + subscription.name +
                   " --max-unconfirmed-acks N, where N is at most " +
                   std::to_string(limits::kMaxUnconfirmedAcks) + '.';
  return how + " A crash can then repeat that many messages per partition.";
}

// Returns a line for each limit of unconfirmed acknowledgements that is holding back a consumer.
std::vector<std::string> ack_limit_advice(const client::SubscriptionInfo& subscription) {
  std::map<std::pair<std::uint32_t, bool>, std::vector<std::uint32_t>> paused;
  for (const auto& p : subscription.partitions) {
    if (p.paused_at_unconfirmed_acks > 0)
      paused[{p.paused_at_unconfirmed_acks, p.paused_by_own_limit}].push_back(p.partition);
  }
  std::vector<std::string> lines;
  lines.reserve(paused.size());
  for (const auto& [limit, partitions] : paused) {
    lines.push_back("The limit of " + counted(limit.first, "unconfirmed acknowledgement") +
                    " is holding back the consumer of " + partitions_text(partitions) + ". " +
                    ack_limit_remedy(subscription, limit.first, limit.second));
  }
  return lines;
}

}  // namespace

bool is_reported(const client::SubscriptionPartitionInfo& partition) {
  const std::string_view code = blocked_reason(partition.blocked).code;
  return code != "unavailable" && code != "not_open";
}

std::string subscription_table(const client::SubscriptionInfo& subscription, bool wide) {
  std::string out = subscription.name + " of " + topic_url(subscription.topic) + "  " +
                    kind_of(subscription) + ", " +
                    std::string(tools::mode_choices().word_of(subscription.mode)) + "\ncreated " +
                    time_if_known(subscription.created_us) + ", lag " + lag_text(subscription);
  if (const auto delayed = total(subscription, &client::SubscriptionPartitionInfo::delayed))
    out += ", " + counted(delayed, "delayed message") + " not yet due";
  const OverallState state = overall_state(subscription);
  out += (state.healthy ? "\nstate: " : "\nblocked: ") + state.description + '\n';
  for (const std::string& line : ack_limit_advice(subscription)) out += "advice: " + line + '\n';
  out += delivery_line(subscription.delivery) + control_lines(subscription.delivery);
  if (const std::uint32_t limit = subscription.delivery.max_unconfirmed_acks.value_or(0); limit > 0)
    out += "unconfirmed acknowledgements: at most " + number(limit) + " per partition\n";
  if (const std::string where = subscription.delivery.where.value_or(""); !where.empty())
    out += "only messages where: " + escape_field(where) + '\n';
  if (const std::string key = subscription.delivery.key.value_or(""); !key.empty())
    out += "only messages with the key: " + escape_field(key) + '\n';
  if (const std::uint32_t ms = subscription.delivery.delete_after_idle_ms.value_or(0); ms > 0)
    out += "temporary: deleted after " + setting_duration(ms) + " without a consumer\n";
  if (!subscription.note.empty())
    out += note_line("cannot list the consumers: " + subscription.note);
  if (const auto expired = total(subscription, &client::SubscriptionPartitionInfo::expired))
    out += note_line("retention or a purge deleted " + counted(expired, "unacknowledged message"));
  tools::Table table(
      {">PARTITION", ">FLOOR", ">COMMITTED", ">LAG", "+>LAG-BYTES", ">LAG-TIME", "+>ABOVE-FLOOR",
       ">IN-FLIGHT", "+>REDELIVERY", "?>DELAYED", "+>SKIPPED", "?>DEAD", "?>LOST", "?>EXPIRED",
       "?>FILTERED", "?>TTL-EXPIRED", "?>CANCELLED", "~CONSUMER", "+STATE"},
      wide);
  for (const client::SubscriptionPartitionInfo& p : subscription.partitions) {
    const auto known = [&p](const std::string& text) { return is_reported(p) ? text : "?"; };
    const auto count = [&known](std::uint64_t value) { return known(number(value)); };
    table.add({number(p.partition), count(p.floor), count(p.committed_offset),
               count(p.lag_messages), known(tools::short_bytes(static_cast<double>(p.lag_bytes))),
               known(age(p.lag_ms)), count(p.answered_above_floor), count(p.in_flight),
               count(p.waiting_redelivery), count(p.delayed), count(p.skipped),
               count(p.dead_lettered), count(p.lost), count(p.expired), count(p.filtered),
               count(p.ttl_expired), count(p.cancelled),
               known(p.attached_consumer.empty() ? "-" : p.attached_consumer),
               std::string(shown_reason(p.blocked, p.in_flight).description)});
  }
  out += table.text();
  if (!subscription.consumers.empty()) out += '\n' + consumers_table(subscription);
  return out;
}

Json subscription_json(const client::SubscriptionInfo& subscription) {
  Json json = summary(subscription);
  json["lag_messages"] = total_lag(subscription);
  json["blocked_code"] = overall_state(subscription).code;
  json["consumers"] = consumers_json(subscription);
  json["note"] = subscription.note;
  std::string advice;
  for (const std::string& line : ack_limit_advice(subscription))
    advice += (advice.empty() ? "" : " ") + line;
  json["advice"] = advice;
  json["partitions"] = Json::array();
  for (const client::SubscriptionPartitionInfo& p : subscription.partitions) {
    json["partitions"].push_back(Json{{"partition", p.partition},
                                      {"start_offset", p.start_offset},
                                      {"committed_offset", p.committed_offset},
                                      {"floor", p.floor},
                                      {"answered_above_floor", p.answered_above_floor},
                                      {"in_flight", p.in_flight},
                                      {"waiting_redelivery", p.waiting_redelivery},
                                      {"skipped", p.skipped},
                                      {"lag_messages", p.lag_messages},
                                      {"consumer", p.attached_consumer},
                                      {"credit_messages", p.credit_messages},
                                      {"credit_bytes", p.credit_bytes},
                                      {"blocked", p.blocked},
                                      {"blocked_code", blocked_reason(p.blocked).code},
                                      {"delayed", p.delayed},
                                      {"dead_lettered", p.dead_lettered},
                                      {"lag_bytes", p.lag_bytes},
                                      {"lag_ms", p.lag_ms},
                                      {"lost", p.lost},
                                      {"expired", p.expired},
                                      {"filtered", p.filtered},
                                      {"ttl_expired", p.ttl_expired},
                                      {"cancelled", p.cancelled},
                                      {"paused_at_unconfirmed_acks", p.paused_at_unconfirmed_acks},
                                      {"paused_by_own_limit", p.paused_by_own_limit}});
  }
  return json;
}

std::string subscriptions_table(const std::vector<client::SubscriptionInfo>& subscriptions,
                                bool topics, bool wide) {
  std::vector<std::string> columns{"SUBSCRIPTION", "TYPE",      topics ? "+MODE" : "MODE",
                                   ">LAG",         ">LAG-TIME", ">CONSUMERS",
                                   "~STATE",       "+CREATED"};
  if (topics) columns.insert(columns.begin(), "TOPIC");
  tools::Table table(std::move(columns), wide);
  for (const client::SubscriptionInfo& subscription : subscriptions) {
    std::vector<std::string> row{
        subscription.name,
        kind_of(subscription),
        std::string(tools::mode_choices().word_of(subscription.mode)),
        marked_if_partial(subscription, number(total_lag(subscription))),
        marked_if_partial(subscription, age(oldest_lag(subscription))),
        subscription.note.empty() ? number(subscription.consumers.size()) : "?",
        overall_state(subscription).description,
        time_if_known(subscription.created_us)};
    if (topics) row.insert(row.begin(), topic_name(subscription.topic));
    table.add(std::move(row));
  }
  return table.text();
}

Json subscriptions_json(const std::vector<client::SubscriptionInfo>& subscriptions) {
  Json json{{"subscriptions", Json::array()}};
  for (const client::SubscriptionInfo& subscription : subscriptions) {
    Json one = summary(subscription);
    one["lag_messages"] = total_lag(subscription);
    one["lag_ms"] = oldest_lag(subscription);
    one["consumers"] = consumers_json(subscription);
    one["blocked"] = subscription.paused ? std::string(kPausedReason.text)
                                         : reasons_text(subscription, blocked_by(subscription),
                                                        &BlockedReason::text);
    one["blocked_code"] = overall_state(subscription).code;
    one["note"] = subscription.note;
    json["subscriptions"].push_back(std::move(one));
  }
  return json;
}

std::string subscription_names(const std::vector<client::SubscriptionInfo>& subscriptions) {
  std::string names;
  for (const client::SubscriptionInfo& subscription : subscriptions)
    names += subscription.name + '\n';
  return names;
}

}  // namespace andyx::cli
