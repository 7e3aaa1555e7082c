#include "tools/bench/workers.h"

#include <algorithm>
#include <cstdio>
#include <random>

#include "clients/text/choices.h"
#include "tools/bench/connect.h"

namespace andyx::bench {
namespace {

void add_error(RunResult& result, std::uint64_t count, const std::optional<Error>& error) {
  result.report.errors += std::max<std::uint64_t>(count, error ? 1 : 0);
  if (!error || result.error) return;
  result.error = error;
  result.report.first_error = std::string(error->name()) + ": " + error->message;
}

}  // namespace

Result<std::uint32_t> ensure_topic(const Options& options, client::Client& control) {
  auto topic = control.admin().describe_topic(options.topic);
  if (!topic && topic.error().code == ErrorCode::kUnknownTopic) {
    topic = control.admin().create_topic(
        options.topic, client::TopicSpec{.partitions = options.partitions,
                                         .replication_factor = options.replication_factor});
    if (topic && options.command == BenchCommand::kConsume)
      std::fprintf(stderr,
                   "andyx-bench: warning: topic %s did not exist, so it was created and is empty\n",
                   options.topic.c_str());
  }
  if (!topic) return std::unexpected(topic.error());
  return static_cast<std::uint32_t>(topic->partitions.size());
}

Result<Producers> open_producers(const Options& options, std::optional<std::uint32_t> run) {
  const Payloads payloads{
      .pool = {options.payload.empty() ? generate_payload(options.size_bytes) : options.payload}};
  Producers senders;
  for (std::uint32_t i = 0; i < options.producers; ++i) {
    LoadSender::Work work{.seconds = options.seconds_or_default(),
                          .burst = options.burst,
                          .one_at_a_time = options.one_at_a_time};
    if (options.messages != 0) {
      work.messages =
          options.messages / options.producers + (i < options.messages % options.producers ? 1 : 0);
      if (work.messages == 0) break;
    }
    auto client = connect_shared(options);
    if (!client) return std::unexpected(client.error());
    auto producer =
        LoadProducer::open(*client, options, payloads, {.topic = options.topic, .run = run});
    if (!producer) return std::unexpected(producer.error());
    LoadSender& sender = *senders.emplace_back(std::make_unique<LoadSender>(work));
    sender.add(std::move(*producer));
    sender.set_rate(options.rate == 0 ? LoadSender::kClosedLoop
                                      : static_cast<double>(options.rate) / options.producers);
  }
  return senders;
}

std::uint64_t total_acked(const Producers& senders) {
  std::uint64_t acked = 0;
  for (const auto& sender : senders) {
    for (const auto& producer : sender->producers()) acked += producer->acked();
  }
  return acked;
}

std::uint64_t last_ack_ns(const Producers& senders) {
  std::uint64_t last = 0;
  for (const auto& sender : senders) {
    for (const auto& producer : sender->producers()) last = std::max(last, producer->last_ack_ns());
  }
  return last;
}

std::optional<Error> first_error(const Producers& senders, const Consumers& consumers) {
  for (const auto& sender : senders) {
    if (auto error = sender->error()) return error;
  }
  for (const auto& consumer : consumers) {
    if (auto error = consumer->error()) return error;
  }
  return std::nullopt;
}

void add_producers(RunResult& result, const Producers& senders, const Options& options) {
  Report& report = result.report;
  std::uint64_t started_ns = ~std::uint64_t{0};
  for (const auto& sender : senders) {
    LoadProducer& producer = *sender->producers().front();
    started_ns = std::min(started_ns, sender->started_ns());
    add_error(result, producer.failed(), sender->error());
    producer.latency().take(report.latency);
  }
  report.messages_acked += total_acked(senders);
  report.latency_of = options.one_at_a_time ? "a message to its acknowledgement"
                                            : "first message of a batch to its acknowledgement";
  report.acks = tools::acks_choices().word_of(options.acks);
  report.wanted_per_s = options.one_at_a_time ? 0 : options.rate;
  report.bytes = report.messages_acked * options.size_bytes;
  if (const std::uint64_t ended_ns = last_ack_ns(senders); ended_ns > started_ns) {
    report.elapsed_s = static_cast<double>(ended_ns - started_ns) / 1e9;
  }
  if (options.burst > 1) {  // the last one stands for the time until the next
    report.elapsed_s = std::max(report.elapsed_s, static_cast<double>(report.messages_acked) /
                                                      static_cast<double>(options.rate));
  }
  const std::uint32_t partitions = senders.front()->producers().front()->partitions();
  report.details.insert(report.details.end(), {{"message_bytes", options.size_bytes},
                                               {"batch_bytes", options.batch_bytes},
                                               {"producers", senders.size()},
                                               {"partitions", partitions}});
}

RunSubscription::RunSubscription(const Options& options, client::Client& control, std::uint64_t run)
    : control_(control),
      topic_(options.topic),
      name_(options.subscription),
      own_(options.subscription.empty()) {
  if (!own_) return;
  char name[64];
  std::snprintf(name, sizeof name, "andyx-bench-%016llx", static_cast<unsigned long long>(run));
  name_ = name;
}

RunSubscription::~RunSubscription() {
  // Nothing to be done when it fails: the run is over, and the server may be gone.
  if (own_) static_cast<void>(control_.admin().delete_subscription(topic_, name_));
}

Result<Consumers> open_consumers(const Options& options, const std::string& subscription,
                                 client::Start start, ConsumeGoal& goal,
                                 std::optional<std::uint32_t> run) {
  client::ConsumerOptions wanted;
  wanted.topic = options.topic;
  wanted.subscription = subscription;
  wanted.type = options.type;
  wanted.mode = options.mode;
  wanted.start = start;
  wanted.answer_timeout_ms = options.timeout_ms;
  // Thousands of consumers that poll often would be a load themselves.
  const LoadConsumer::Setup setup{.run = run,
                                  .poll_ms = std::clamp(options.consumers / 4, 20u, 1'000u),
                                  .idle_timeout_ms = options.timeout_ms};
  Consumers consumers;
  for (std::uint32_t i = 0; i < options.consumers; ++i) {
    auto client = connect_shared(options);
    if (!client) return std::unexpected(client.error());
    auto consumer = LoadConsumer::open(*client, wanted, goal, setup);
    if (!consumer) return std::unexpected(consumer.error());
    consumers.push_back(std::move(*consumer));
  }
  return consumers;
}

void add_consumers(RunResult& result, const Consumers& consumers, const ConsumeGoal& goal) {
  result.report.messages_consumed = goal.consumed;
  for (const auto& consumer : consumers) {
    add_error(result, 0, consumer->error());
  }
  result.report.details.emplace_back("consumers", consumers.size());
}

std::uint64_t random_run_id() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device();
}

std::optional<bool> server_fsync(client::Client& control) {
  const auto status = control.admin().node_status();
  if (!status || status->storage.empty()) return std::nullopt;
  return std::ranges::all_of(status->storage, [](const auto& shard) { return shard.fsync; });
}

}  // namespace andyx::bench
