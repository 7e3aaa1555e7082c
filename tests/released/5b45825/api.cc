// A program written against the C++ headers of 0.3.0. It must keep compiling and working unchanged.
// It covers what that version added; the earlier programs cover the rest. Usage: api HOST:PORT
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <optional>
#include <source_location>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "andyx/client.h"

namespace {

using namespace andyx::client;
using andyx::ErrorCode;

void check(bool condition, std::source_location at = std::source_location::current()) {
  if (condition) return;
  std::printf("failed at line %u\n", at.line());
  std::exit(1);
}

template <typename T>
T must(andyx::Result<T> result, std::source_location at = std::source_location::current()) {
  if (!result) std::printf("%s\n", result.error().message.c_str());
  check(result.has_value(), at);
  return *std::move(result);
}

void wait_until(const auto& condition, std::source_location at = std::source_location::current()) {
  for (int attempt = 0; !condition(); ++attempt) {
    check(attempt < 3'000, at);
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
}

// The type and the mode record whether they were set, and reading them does not set them.
void read_options() {
  ConsumerOptions options;
  SubscriptionType copy = options.type;
  copy = options.type;
  const SubscriptionType& reference = options.type;
  const std::optional<SubscriptionType> optional = options.type;
  std::vector<SubscriptionType> list{options.type, SubscriptionType(options.type)};
  list.push_back(options.type);
  list.emplace_back(options.type);
  std::map<SubscriptionType, int> numbers;
  numbers[options.type] = static_cast<int>(options.type);
  switch (options.type) {
    case SubscriptionType::kUnique:
      break;
    default:
      check(false);
  }
  check(options.type == copy && reference == optional && options.type == ConsumerOptions{}.type);
  Defaulted<SubscriptionMode, SubscriptionMode::kResilient>* mode = &options.mode;
  check(!options.type.is_set() && !mode->is_set());
  *mode = SubscriptionMode::kResilient;
  check(options.mode.is_set());
}

void use_specific_remedy() {
  andyx::Error error = andyx::fail(ErrorCode::kIo, "failed", "Try again.").error();
  check(error.remedy() == "Try again.");
  error.specific_remedy += " Then give up.";
  check(error.remedy() == error.specific_remedy);
}

void create_queue(Admin admin) {
  must(admin.create_topic("jobs", 1U));
  must(admin.create_subscription("jobs", "workers",
                                 {.type = SubscriptionType::kQueue,
                                  .start = Start::earliest(),
                                  .delivery = {.ack_timeout_ms = 90'000,
                                               .max_deliveries = 5,
                                               .backoff_ms = 10,
                                               .max_backoff_ms = 20}}));
  const SubscriptionInfo info = must(admin.alter_subscription(
      "jobs", "workers",
      {.type = {}, .mode = {}, .key_ordered = {}, .delivery = {.max_deliveries = 3}}));
  check(info.type == SubscriptionType::kQueue && info.delivery.max_deliveries == 3U);
}

// Takes two jobs through the queue and its dead letters.
void use_queue(Client& client) {
  // A consumer without a type adopts that of the subscription.
  Consumer worker = must(
      client.subscribe({.topic = "jobs", .subscription = "workers", .max_unconfirmed_acks = 0}));
  Producer producer = must(client.producer({.topic = "jobs", .linger_ms = kAutomaticLinger}));
  Message job;
  for (int i = 0; i < 2; ++i) {
    check(producer.send_and_wait({.payload = kNull}).has_value());
    MessageBatch batch = must(worker.poll(30'000));
    check(batch.next(job) && is_null(job.payload));
    worker.dead_letter(job, "invalid");
  }
  check(worker.ack_timeout_ms() == 90'000);

  DeadLetters letters = client.dead_letters("jobs");
  std::vector<DeadLetterId> ids;
  const auto collect = [&](const DeadLetter& letter) {
    check(letter.reason == "invalid" && letter.source_offset == ids.size() &&
          letter.deliveries == 1);
    ids.push_back(letter.id);
    return true;
  };
  wait_until([&] {
    ids.clear();
    return letters.list({.subscription = "workers", .ids = {}, .count = 2}, collect) &&
           ids.size() == 2;
  });
  check(letters.discard({ids[0]}).count == 1);
  const DeadLetterOutcome redriven = letters.redrive({}, {.only_failed_subscription = true});
  check(redriven.status && redriven.count == 1);
  MessageBatch batch = must(worker.poll(30'000));
  check(batch.next(job) && job.offset == 2);
  worker.acknowledge(job);
  check(worker.close().has_value());
}

void administer(Client& client) {
  Admin admin = client.admin();
  check(must(admin.create_topic("prices", {.partitions = 1, .compacted = true})).compacted);
  check(must(admin.compact_topic("prices")).compacted);
  check(must(admin.compaction_status("prices", 0)).replicas.at(0).error.empty());
  const PartitionInfo partition = must(admin.describe_topic("jobs")).partitions.at(0);
  check(partition.discarded + partition.expired_dead_letters == 0);
  const ClusterStatus status = must(admin.cluster_status());
  check(status.discarded + status.zone_violations == 0 && status.nodes.at(0).zone.empty());
  check(!must(admin.node_diagnostics()).configuration.empty());
  check(!admin.node_replace(99, false));

  const UserChange created =
      must(admin.users().create({.name = "grafana",
                                 .password = "a good password",
                                 .grants = {{.place = "*", .monitor = true}}}));
  check(created.user.grants.at(0).monitor && created.user.kafka_namespace.empty());

  Transactions transactions = client.transactions();
  check(must(transactions.list({.name_space = "", .all = true})).transactions.empty());
  check(!transactions.describe("", "missing") && !transactions.abort("", "missing"));
}

}  // namespace

int main(int argc, char** argv) {
  check(argc == 2);
  read_options();
  use_specific_remedy();
  check(ProducerOptions{}.acks == Acks::kQuorum);
  Client client =
      must(Client::connect({.servers = {argv[1]}, .on_warning = [](const Warning& warning) {
                              std::printf("%s %s %s\n", warning.code.c_str(), warning.topic.c_str(),
                                          warning.message.c_str());
                            }}));
  wait_until([&] { return must(client.admin().cluster_status()).feature_level > 0; });
  create_queue(client.admin());
  use_queue(client);
  administer(client);
  std::puts("ok");
}
