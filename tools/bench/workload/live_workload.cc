#include "tools/bench/workload/live_workload.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <thread>

#include "protocol/net/loop.h"
#include "tools/bench/connect.h"

namespace andyx::bench {
namespace {

constexpr std::uint32_t kMaxClients =
    8;  // of producers, and of consumers, unless one asks for more
constexpr std::chrono::milliseconds kInSyncEvery{100};

std::uint32_t or_default(std::uint32_t asked, std::uint32_t most, std::uint32_t needed) {
  return std::max(1u, std::min(asked != 0 ? asked : most, needed));
}

Result<std::vector<std::shared_ptr<client::Client>>> connect_all(const Options& options,
                                                                 std::uint32_t count) {
  std::vector<std::shared_ptr<client::Client>> clients;
  for (std::uint32_t i = 0; i < count; ++i) {
    auto client = connect_shared(options);
    if (!client) return std::unexpected(client.error());
    clients.push_back(std::move(*client));
  }
  return clients;
}

}  // namespace

std::uint64_t LoadCounts::backlog(std::uint32_t subscriptions) const {
  const std::uint64_t due = acked * subscriptions;
  return due > received ? due - received : 0;
}

LiveWorkload::LiveWorkload(const Options& options, const Workload& workload,
                           client::Client& control)
    : options_(options),
      workload_(workload),
      control_(control),
      run_(static_cast<std::uint32_t>(random_run_id())) {}

Result<std::unique_ptr<LiveWorkload>> LiveWorkload::create(const Options& options,
                                                           const Workload& workload,
                                                           const std::string& directory,
                                                           client::Client& control) {
  std::unique_ptr<LiveWorkload> load(new LiveWorkload(options, workload, control));
  Result<Payloads> payloads = make_payloads(workload, directory, load->run_);
  if (!payloads) return std::unexpected(payloads.error());
  load->payloads_ = std::move(*payloads);
  for (const auto step : {&LiveWorkload::make_topics, &LiveWorkload::open_clients,
                          &LiveWorkload::open_consumers, &LiveWorkload::open_producers}) {
    if (Status done = ((*load).*step)(); !done) return std::unexpected(done.error());
  }
  return load;
}

LiveWorkload::~LiveWorkload() {
  stop_sending();
  stop_consuming();
  senders_.clear();
  consumers_.clear();
  producer_clients_.clear();
  consumer_clients_.clear();
  for (const std::string& topic : topics_) {
    const Status deleted = control_.admin().delete_topic(topic);
    if (deleted || deleted.error().code == ErrorCode::kUnknownTopic) continue;
    std::fprintf(stderr, "andyx-bench: topic '%s' is left: %s\n", topic.c_str(),
                 deleted.error().message.c_str());
  }
}

Status LiveWorkload::make_topics() {
  for (std::uint32_t i = 0; i < workload_.topics; ++i) {
    char name[64];
    std::snprintf(name, sizeof name, "andyx-bench-%08x-%u", run_, i);
    topics_.push_back(name);  // before the request: it may be done although its answer is lost
    const auto made = control_.admin().create_topic(
        name, client::TopicSpec{.partitions = workload_.partitions_per_topic,
                                .replication_factor = options_.replication_factor});
    if (!made) return std::unexpected(made.error());
  }
  for (const std::string& topic : topics_) {
    if (Status ready = wait_in_sync(topic); !ready) return ready;
  }
  return {};
}

Status LiveWorkload::wait_in_sync(const std::string& topic) {
  const std::uint64_t until_ns =
      net::monotonic_ns() + std::uint64_t{options_.timeout_ms} * 1'000'000;
  while (true) {
    const auto info = control_.admin().describe_topic(topic);
    if (!info) return std::unexpected(info.error());
    replication_factor_ = static_cast<std::uint32_t>(info->partitions.front().replicas.size());
    const bool ready = std::ranges::all_of(info->partitions, [](const auto& partition) {
      return partition.main != 0 && partition.in_sync.size() == partition.replicas.size();
    });
    if (ready) return {};
    if (net::monotonic_ns() > until_ns) {
      return fail(ErrorCode::kTimedOut,
                  "the replicas of '" + topic + "' did not get in sync within the timeout");
    }
    std::this_thread::sleep_for(kInSyncEvery);
  }
}

Status LiveWorkload::open_clients() {
  const std::uint32_t asked = options_.workload.connections;
  auto producing =
      connect_all(options_, or_default(asked, kMaxClients, workload_.total_producers()));
  if (!producing) return std::unexpected(producing.error());
  producer_clients_ = std::move(*producing);
  if (workload_.total_consumers() == 0) return {};
  auto consuming =
      connect_all(options_, or_default(asked, kMaxClients, workload_.total_consumers()));
  if (!consuming) return std::unexpected(consuming.error());
  consumer_clients_ = std::move(*consuming);
  return {};
}

client::ConsumerOptions LiveWorkload::consumer_options(std::uint32_t topic,
                                                       std::uint32_t subscription) const {
  client::ConsumerOptions consumer;
  consumer.topic = topics_[topic];
  consumer.subscription = "andyx-bench-" + std::to_string(subscription);
  // As consumer groups elsewhere: each partition goes to one of the consumers.
  const auto fitting = workload_.consumers_per_subscription == 1
                           ? client::SubscriptionType::kUnique
                           : client::SubscriptionType::kFailover;
  consumer.type = options_.workload.type.value_or(fitting);
  consumer.mode = options_.mode;
  consumer.start = client::Start::earliest();
  consumer.answer_timeout_ms = options_.timeout_ms;
  return consumer;
}

Status LiveWorkload::open_consumers() {
  for (std::uint32_t topic = 0; topic < workload_.topics; ++topic) {
    for (std::uint32_t s = 0; s < workload_.subscriptions_per_topic; ++s) {
      checks_.push_back(std::make_unique<SubscriptionCheck>(workload_.partitions_per_topic,
                                                            workload_.producers_per_topic));
      LoadConsumer::Setup setup{.measures_message_time = true};
      if (payloads_.stamped()) setup = {.run = run_, .check = checks_.back().get()};
      for (std::uint32_t i = 0; i < workload_.consumers_per_subscription; ++i) {
        const auto& client = consumer_clients_[consumers_.size() % consumer_clients_.size()];
        auto consumer = LoadConsumer::open(client, consumer_options(topic, s), goal_, setup);
        if (!consumer) return std::unexpected(consumer.error());
        consumers_.push_back(std::move(*consumer));
      }
    }
  }
  consuming_.start(consumers_);
  return {};
}

Status LiveWorkload::open_producers() {
  const std::uint32_t cores = std::max(1u, std::thread::hardware_concurrency());
  const std::uint32_t threads =
      or_default(options_.workload.threads, cores, workload_.total_producers());
  for (std::uint32_t i = 0; i < threads; ++i) {
    senders_.push_back(std::make_unique<LoadSender>(LoadSender::Work{.measures_delay = true}));
  }
  for (std::uint32_t i = 0; i < workload_.total_producers(); ++i) {
    LoadProducer::Setup setup{.topic = topics_[i % workload_.topics],
                              .is_tracked = true,
                              .topic_index = i % workload_.topics,
                              .producer_index = i / workload_.topics,
                              .key_distributor = workload_.key_distributor};
    if (payloads_.stamped()) setup.run = run_;
    const auto& client = producer_clients_[i % producer_clients_.size()];
    auto producer = LoadProducer::open(client, options_, payloads_, std::move(setup));
    if (!producer) return std::unexpected(producer.error());
    senders_[i % threads]->add(std::move(*producer));
  }
  sending_.start(senders_);
  return {};
}

void LiveWorkload::set_rate(double messages_per_s) {
  const bool shared = messages_per_s < LoadSender::kClosedLoop;
  for (const auto& sender : senders_) {
    sender->set_rate(shared ? messages_per_s / static_cast<double>(senders_.size())
                            : messages_per_s);
  }
}

LoadCounts LiveWorkload::counts() const {
  // Received first: what is acknowledged meanwhile must not seem to have been received before.
  LoadCounts counts{.received = goal_.consumed + goal_.foreign};
  for (const auto& sender : senders_) {
    counts.sent += sender->sent();
    for (const auto& producer : sender->producers()) {
      counts.acked += producer->acked();
      counts.failed += producer->failed();
    }
  }
  return counts;
}

void LiveWorkload::take_latencies(Histogram& publish, Histogram& delay, Histogram& end_to_end) {
  for (const auto& sender : senders_) {
    for (const auto& producer : sender->producers()) producer->latency().take(publish);
    sender->delay().take(delay);
  }
  for (const auto& consumer : consumers_) consumer->latency().take(end_to_end);
}

void LiveWorkload::stop_sending() {
  for (const auto& sender : senders_) sender->stop();
  sending_.join();
}

void LiveWorkload::stop_consuming() {
  goal_.stop = true;
  consuming_.join();
}

LoadChecks LiveWorkload::checks() {
  LoadChecks checks;
  checks.checked = payloads_.stamped() && !consumers_.empty();
  checks.foreign = goal_.foreign;
  if (!checks.checked) {
    checks.lost = counts().backlog(workload_.subscriptions_per_topic);
    return checks;
  }
  for (const auto& sender : senders_) {
    for (const auto& producer : sender->producers()) add_checks(checks, *producer);
  }
  return checks;
}

void LiveWorkload::add_checks(LoadChecks& sum, const LoadProducer& producer) {
  for (std::uint32_t s = 0; s < workload_.subscriptions_per_topic; ++s) {
    SubscriptionCheck& subscription =
        *checks_[producer.setup().topic_index * workload_.subscriptions_per_topic + s];
    for (std::uint32_t p = 0; p < producer.tracked_partitions() && p < subscription.partitions();
         ++p) {
      auto locked = subscription.partition(p);
      const SequenceCheck& check = locked.producers[producer.setup().producer_index];
      sum.lost += check.missing(producer.acked_in(p));
      sum.duplicates += check.duplicates();
      sum.reordered += check.reordered();
    }
  }
}

}  // namespace andyx::bench
