#include "clients/text/dead_letters.h"

#include <algorithm>
#include <string_view>

#include "protocol/base/kafka_group_name.h"
#include "protocol/text/numbers.h"

namespace andyx::cli {
namespace {

constexpr const char* kRedriveSubscription = "andyx.redrive";

}  // namespace

std::optional<std::string_view> origin_header(const client::Message& message,
                                              std::string_view name) {
  std::optional<std::string_view> value;
  for (const client::Header& one : message.headers)
    if (one.name == name) value = one.value;
  return value;
}

Result<client::DeadLetterId> parse_dead_letter_id(std::string_view text) {
  const std::size_t colon = text.find(':');
  const auto partition = parse_number<std::uint32_t>(text.substr(0, colon));
  const auto offset = parse_number<Offset>(text.substr(colon + 1));
  if (colon != std::string_view::npos && partition && offset)
    return client::DeadLetterId{.partition = *partition, .offset = *offset};
  return fail(ErrorCode::kBadArgument,
              "'" + std::string(text) + "' is not the position of a dead letter, such as 0:17");
}

Result<DeadLetters> find_dead(client::Admin& admin, const std::string& topic) {
  const auto dead = admin.describe_topic(dead_topic(topic));
  if (!dead) return std::unexpected(dead.error());
  DeadLetters found;
  for (const auto& partition : dead->partitions) {
    found.first.push_back(partition.start_offset);
    found.waiting += partition.committed_offset - partition.start_offset;
  }
  const auto redriven = admin.describe_subscription(dead->topic, kRedriveSubscription);
  if (!redriven && redriven.error().code == ErrorCode::kUnknownSubscription) return found;
  if (!redriven) return std::unexpected(redriven.error());
  found.waiting = 0;
  for (const auto& partition : redriven->partitions) {
    found.waiting += partition.lag_messages;
    if (partition.partition < found.first.size())
      found.first[partition.partition] =
          std::max(found.first[partition.partition], partition.floor);
  }
  return found;
}

Redriven redrive(client::Client& client, const Redrive& what) {
  const client::DeadLetterOutcome outcome =
      client.dead_letters(what.topic)
          .redrive({.subscription = what.subscription, .ids = what.ids, .count = what.count},
                   {.only_failed_subscription = what.only_failed_subscription});
  return {.sent = outcome.count, .status = outcome.status};
}

Result<std::vector<std::string>> kafka_groups_of(client::Admin admin, const std::string& topic,
                                                 std::string& note) {
  const auto all = admin.list_subscriptions(topic, note);
  if (!all) return std::unexpected(all.error());
  std::vector<std::string> groups;
  for (const client::SubscriptionInfo& one : *all) {
    if (is_kafka_group(one.name))
      groups.push_back(percent_decoded(one.name.substr(kKafkaGroupPrefix.size())));
  }
  return groups;
}

}  // namespace andyx::cli
