#include "clients/text/dead_letters.h"

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include "protocol/base/kafka_group_name.h"
#include "protocol/net/loop.h"
#include "protocol/text/numbers.h"

namespace andyx::cli {
namespace {

constexpr const char* kRedriveSubscription = "andyx.redrive";
constexpr std::string_view kOriginPrefix = "andyx-dead-";
constexpr std::uint32_t kDeadPollMs = 200;

// Returns the headers that the message had before it last became a dead letter.
std::vector<client::Header> without_last_origin(const client::Message& message) {
  std::vector<client::Header> headers;
  for (auto it = message.headers.begin(); it != message.headers.end(); ++it) {
    const auto same_name = [it](const client::Header& later) { return later.name == it->name; };
    if (!it->name.starts_with(kOriginPrefix) ||
        std::any_of(std::next(it), message.headers.end(), same_name))
      headers.push_back(*it);
  }
  return headers;
}

bool is_dead_of(const client::Message& message, const std::optional<std::string>& subscription) {
  return !subscription || origin_header(message, "andyx-dead-subscription") == *subscription;
}

// Redrives through a consumer and a producer, for servers before 0.3.0.
class Redriving {
 public:
  Redriving(client::Client& client, const Redrive& what) : client_(client), what_(what) {}

  Status run() {
    const std::string dead = dead_topic(what_.topic);
    auto admin = client_.admin();
    client::ConsumerOptions options;
    options.topic = dead;
    options.subscription = kRedriveSubscription;
    options.type = client::SubscriptionType::kUnique;
    options.mode = client::SubscriptionMode::kNonresilient;
    options.start = client::Start::earliest();
    options.answer_timeout_ms = what_.timeout_ms;
    auto consumer = client_.subscribe(std::move(options));
    if (!consumer) return std::unexpected(consumer.error());
    auto producer = client_.producer({.topic = what_.topic, .acks = client::Acks::kQuorum});
    if (!producer) return std::unexpected(producer.error());
    auto described = admin.describe_subscription(dead, kRedriveSubscription);
    if (!described) return std::unexpected(described.error());
    std::uint64_t waiting = 0;
    for (const auto& partition : described->partitions) waiting += partition.lag_messages;
    Status moved = move(*consumer, *producer, waiting);
    const Status confirmed = consumer->close();
    return moved ? confirmed : moved;
  }

  std::uint64_t sent() const { return sent_; }

 private:
  // Until everything that waited at the start has been looked at.
  Status move(client::Consumer& consumer, client::Producer& producer, std::uint64_t waiting) {
    std::uint64_t seen = 0;
    std::uint64_t progress_ms = net::monotonic_ns() / 1'000'000;
    while (seen < waiting && !enough()) {
      auto batch = consumer.poll(kDeadPollMs);
      if (!batch) return std::unexpected(batch.error());
      const std::uint64_t now_ms = net::monotonic_ns() / 1'000'000;
      if (!batch->empty()) progress_ms = now_ms;
      if (now_ms - progress_ms > what_.timeout_ms)
        return fail(
            ErrorCode::kTimedOut, "timed out while waiting for dead letters",
            "Check that the dead-letter topic is available, then redrive again to continue.");
      seen += batch->count();
      if (Status sent = send_back(producer, *batch); !sent) return sent;
      for (const client::OffsetRange& range : stored_)
        consumer.answer(client::AnswerKind::kAcknowledge, batch->partition(), range);
    }
    return consumer.flush_answers();
  }

  bool enough() const { return what_.count && sent_ >= *what_.count; }

  // Acknowledged are those that the topic has stored.
  Status send_back(client::Producer& producer, client::MessageBatch& batch) {
    stored_.clear();
    client::Message message;
    while (!enough() && batch.next(message)) {
      if (!is_dead_of(message, what_.subscription)) continue;
      const std::vector<client::Header> headers = without_last_origin(message);
      const client::OutMessage out{.key = message.key,
                                   .payload = message.payload,
                                   .headers = headers,
                                   .time_us = message.time_us};
      if (Status sent = producer.send(out); !sent) return sent;
      stored_.push_back({message.offset, message.offset});
      ++sent_;
    }
    if (!batch.status()) return batch.status();
    return producer.flush();
  }

  client::Client& client_;
  const Redrive& what_;
  std::vector<client::OffsetRange> stored_;
  std::uint64_t sent_ = 0;
};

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
  const bool old_server =
      !outcome.status && outcome.status.error().code == ErrorCode::kUnsupportedVersion;
  if (!old_server || outcome.count > 0 || what.ids || what.only_failed_subscription)
    return {.sent = outcome.count, .status = outcome.status};
  const auto dead = client.admin().describe_topic(dead_topic(what.topic));
  if (!dead && dead.error().code == ErrorCode::kUnknownTopic) return {};
  if (!dead) return {.status = std::unexpected(dead.error())};
  Redriving redriving(client, what);
  Status status = redriving.run();
  return {.sent = redriving.sent(), .status = std::move(status)};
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
