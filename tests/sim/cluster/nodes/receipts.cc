#include "tests/sim/cluster/nodes/receipts.h"

#include "protocol/base/try.h"
#include "protocol/net/environment.h"
#include "tests/sim/cluster/runtime/history.h"

namespace andyx::simulation {
namespace {

constexpr std::uint32_t kReceiptPartitions = 3;
constexpr std::int64_t kJobHourMs = 3'600'000;
constexpr const char* kReceiptSubscription = "workers";

Status unless_code(ErrorCode tolerated, const auto& result) {
  if (result || result.error().code == tolerated) return {};
  return std::unexpected(result.error());
}

// Returns the topic's path.
Result<std::string> ensure_topic(client::Admin admin, const std::string& name,
                                 const client::TopicSpec& spec) {
  ANDYX_TRY(unless_code(ErrorCode::kTopicExists, admin.create_topic(name, spec)));
  return admin.describe_topic(name).transform([](const auto& info) { return info.topic; });
}

std::string next_receipts_name() {
  static int drills = 0;
  return fmt::format("receipts{}", ++drills);
}

}  // namespace

Status FencingTokens::create_topic(client::Client& client, std::uint32_t replication_factor) const {
  const auto path = ensure_topic(client.admin(), topic_, {1, replication_factor});
  ANDYX_TRY(path);
  ANDYX_TRY(client.admin().scopes().set_settings(*path, {{"key-index", "true"}}));
  return {};
}

Status FencingTokens::take(client::Client& client) {
  const std::optional<Offset> former = highest_;
  const client::KeyWriteOutcome written = client.keys(topic_).update(
      "lock", [](const client::KeyEntry&) { return std::optional<std::string>("holder"); });
  if (!written) return std::unexpected<Error>(written.error());
  if (former && written->offset <= *former)
    violation("version-repeated", "{}: the token {} follows {}", topic_, written->offset, *former);
  highest_ = std::max(highest_.value_or(0), written->offset);
  count("checked.fencing-tokens");
  return {};
}

Receipts::Receipts(User user)
    : user_(std::move(user)),
      name_(next_receipts_name()),
      start_of_run_us_(net::wall_time_us() - static_cast<TimeUs>(now())),
      tokens_(name_ + "-locks") {
  user_.insist("operator-stuck", [this](client::Client& client) -> Status {
    client::Admin admin = client.admin();
    const auto path = ensure_topic(admin, name_, {kReceiptPartitions});
    ANDYX_TRY(path);
    ANDYX_TRY(admin.scopes().set_retention(*path, {.hard_ms = 2 * kJobHourMs}));
    ANDYX_TRY(
        unless_code(ErrorCode::kSubscriptionExists,
                    admin.create_subscription(name_, kReceiptSubscription,
                                              {.type = client::SubscriptionType::kShared,
                                               .mode = client::SubscriptionMode::kNonresilient,
                                               .start = client::Start::earliest()})));
    return tokens_.create_topic(client);
  });
  topics_[name_].is_confirmed = true;
}

Status Receipts::write(client::Client& client) {
  const Status sent = send_jobs(client, name_);
  ANDYX_TRY(tokens_.take(client));
  return sent;
}

bool Receipts::can_write() {
  return user_.attempt([this](client::Client& client) { return write(client); }).has_value();
}

void Receipts::await_writes(std::string_view rule) {
  user_.insist(rule, [this](client::Client& client) { return write(client); });
}

void Receipts::keep_writing() {
  if (writer_.joinable()) return;
  writer_ = net::Thread([this] {
    for (; !is_finished_; sleep(700 * kMs)) can_write();
  });
}

void Receipts::add_topic() {
  const std::string name = fmt::format("{}-{}", name_, topics_.size());
  Topic& topic = topics_[name];
  static_cast<void>(user_.attempt([&](client::Client& client) -> Status {
    ANDYX_TRY(client.admin().create_topic(name));
    milestone("the topic {} is created", name);
    topic.is_confirmed = true;
    return send_jobs(client, name);
  }));
}

Status Receipts::send_jobs(client::Client& client, const std::string& topic) {
  auto producer = client.producer({.topic = topic, .delivery_timeout_ms = 1'500});
  ANDYX_TRY(producer);
  for (std::uint32_t partition = 0; partition < producer->partitions(); ++partition) {
    for (const bool is_delayed : {false, true}) {
      const std::string payload = std::to_string(++jobs_sent_);
      client::OutMessage message{.payload = payload, .partition = partition};
      (is_delayed ? message.delay_ms : message.ttl_ms) = kJobHourMs;
      ANDYX_TRY(producer->send(message, [&jobs = topics_.at(topic).jobs, payload, is_delayed,
                                         sent = now()](const client::SendOutcome& outcome) {
        if (outcome) jobs[payload] = {is_delayed, sent, now()};
      }));
    }
  }
  return producer->close();
}

void Receipts::finish() {
  is_finished_ = true;
  writer_.join();
  for (const auto& [name, topic] : topics_) {
    if (!topic.is_confirmed) continue;
    user_.insist("acknowledged-lost",
                 [&](client::Client& client) { return check_log(client, name); });
  }
  user_.insist("no-progress", [this](client::Client& client) { return check_deliveries(client); });
  user_.insist("operator-stuck", [this](client::Client& client) -> Status {
    client::Admin admin = client.admin();
    for (const auto& [name, topic] : topics_)
      ANDYX_TRY(unless_code(ErrorCode::kUnknownTopic, admin.delete_topic(name)));
    return unless_code(ErrorCode::kUnknownTopic, admin.delete_topic(tokens_.topic()));
  });
}

Status Receipts::check_log(client::Client& client, const std::string& topic) const {
  client::Admin admin = client.admin();
  const auto info = admin.describe_topic(topic);
  ANDYX_TRY(info);
  std::map<std::string, Job> missing = topics_.at(topic).jobs;
  for (std::uint32_t partition = 0; partition < info->partitions.size(); ++partition) {
    const auto bounds = admin.lookup_offset(topic, partition, client::Start::earliest());
    ANDYX_TRY(bounds);
    if (bounds->start_offset > 0)
      violation("expired-early", "{}/{} starts at {}", topic, partition, bounds->start_offset);
    for (Offset next = 0; next < bounds->committed_offset;) {
      auto read = admin.read(topic, partition, next);
      ANDYX_TRY(read);
      for (client::Message message; read->messages.next(message);) {
        if (const auto found = missing.extract(std::string(message.payload)))
          check_times(found.mapped(), message);
      }
      next = read->next_offset;
    }
  }
  if (!missing.empty())
    violation("acknowledged-lost", "{} lacks {} of {} jobs, such as one from {} ms", topic,
              missing.size(), topics_.at(topic).jobs.size(), missing.begin()->second.sent / kMs);
  count("checked.receipts", topics_.at(topic).jobs.size());
  return {};
}

void Receipts::check_times(const Job& job, const client::Message& message) const {
  const auto require = [&](std::string_view rule, TimeUs time_us) {
    const TimeUs in_run_us = time_us - start_of_run_us_;
    if (in_run_us < static_cast<TimeUs>(job.sent) - net::kClockToleranceUs ||
        in_run_us > static_cast<TimeUs>(job.acknowledged) + net::kClockToleranceUs)
      violation(rule, "a job from {} ms counts from {} ms", job.sent / kMs, in_run_us / 1'000);
  };
  require("wrong-append-time", message.append_time_us);
  if (job.is_delayed) require("wrong-due-time", message.deliver_at_us - (kJobHourMs * 1'000));
}

Status Receipts::check_deliveries(client::Client& client) {
  auto consumer = client.subscribe({.topic = name_, .subscription = kReceiptSubscription});
  ANDYX_TRY(consumer);
  std::map<std::string, Job>& awaited = topics_.at(name_).jobs;
  std::erase_if(awaited, [](const auto& each) { return each.second.is_delayed; });
  while (true) {
    auto batch = consumer->poll(awaited.empty() ? 300 : 30'000);
    ANDYX_TRY(batch);
    if (batch->empty()) break;
    for (client::Message message; batch->next(message);) {
      if (message.deliver_at_us != 0)
        violation("due-early", "{}: the delayed job {} is delivered", name_, message.payload);
      awaited.erase(std::string(message.payload));
      consumer->acknowledge(message);
    }
  }
  if (!awaited.empty())
    violation("expired-early", "{}: {} jobs are not delivered", name_, awaited.size());
  return {};
}

}  // namespace andyx::simulation
