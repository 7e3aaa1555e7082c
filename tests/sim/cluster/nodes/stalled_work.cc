#include <algorithm>

#include "server/base/node_problems.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/loop/node.h"
#include "tests/sim/cluster/native/clients.h"
#include "tests/sim/cluster/nodes/drills.h"
#include "tests/sim/cluster/runtime/network.h"

namespace andyx::simulation {
namespace {

// A topic with one message. The other clients rest while it exists, which saves time.
struct StalledTopic {
  static constexpr const char* kName = "stalled";

  StalledTopic(const Fault& of, std::uint32_t replicas) : fault(of) {
    fault.clients.set_idle(true);
    fault.admin.pause_balancing();
    partition = native::must("create", admin.create_topic(kName, {1, replicas})).partitions.at(0);
    auto producer = native::must("open", client.producer({.topic = kName}));
    native::must("send", producer.send({.payload = "job"}));
    native::must("flush", producer.flush());
  }

  // Looks inside the nodes, because they may not reach each other.
  bool has(std::string_view code) const {
    return std::ranges::any_of(fault.cluster.members(), [code](const Machine* member) {
      return member->node() != nullptr &&
             std::ranges::count(member->node()->problems->list(), code, &server::Problem::code) > 0;
    });
  }

  bool check(std::string_view code, Time limit, const std::function<void()>& remedy) {
    sleep(limit - (5 * kSecond));
    if (has(code)) violation("false-stall", "{} is listed before its limit", code);
    fault.cluster.await("silent-stall", [&] { return has(code) ? "" : std::string(code); });
    remedy();
    fault.cluster.await("problem-remains", [&] { return has(code) ? std::string(code) : ""; });
    fault.cluster.await_replicas();
    fault.admin.delete_topic(kName);
    fault.clients.set_idle(false);
    return true;
  }

  const Fault& fault;
  client::Client client = native::connect(fault.clients);
  client::Admin admin = client.admin();
  client::PartitionInfo partition;
};

}  // namespace

bool stall_consumer(const Fault& fault) {
  StalledTopic topic(fault, 0);
  const auto fail_all = [](client::Consumer& consumer, client::MessageBatch& batch) {
    consumer.answer(client::AnswerKind::kUnacknowledge, batch, 1'000);
  };
  const auto consumer =
      native::must("subscribe", topic.client.subscribe({.topic = StalledTopic::kName,
                                                        .subscription = "failing",
                                                        .start = client::Start::earliest(),
                                                        .handler = fail_all}));
  return topic.check("consumer_stalled", 60 * kSecond, [&] {
    native::must("alter", topic.admin.alter_subscription(StalledTopic::kName, "failing",
                                                         {.delivery = {.max_deliveries = 3}}));
  });
}

bool fill_queue(const Fault& fault) {
  StalledTopic topic(fault, 0);
  const auto fail_all = [](client::Consumer& consumer, client::MessageBatch& batch) {
    consumer.answer(client::AnswerKind::kUnacknowledge, batch, 5'000);
  };
  const auto consumer =
      native::must("subscribe", topic.client.subscribe({.topic = StalledTopic::kName,
                                                        .subscription = "failing",
                                                        .type = client::SubscriptionType::kQueue,
                                                        .start = client::Start::earliest(),
                                                        .handler = fail_all}));
  native::must("alter", topic.admin.alter_subscription(StalledTopic::kName, "failing",
                                                       {.delivery = {.max_deliveries = 0}}));
  auto producer = native::must("open", topic.client.producer({.topic = StalledTopic::kName}));
  for (int job = 0; job < 3; ++job)
    native::must("send", producer.send({.payload = "job", .delay_ms = 2'000}));
  native::must("flush", producer.flush());
  return topic.check("queue_limit_reached", 60 * kSecond, [&] {
    native::must("alter", topic.admin.alter_subscription(StalledTopic::kName, "failing",
                                                         {.delivery = {.max_deliveries = 1}}));
  });
}

bool run_long_job(const Fault& fault) {
  StalledTopic topic(fault, 0);
  fault.cluster.await("problem-remains",
                      [&] { return topic.has("consumer_stalled") ? "an earlier stall" : ""; });
  std::stop_source shutdown;
  const auto run = [&](const client::Job& job, const std::stop_token&) {
    const bool is_reported = eventually(150 * kSecond, [&] {
      return topic.has("consumer_stalled") || topic.has("locks_expiring");
    });
    if (is_reported || job.delivery_count > 1)
      violation("false-stall", "a job within its lock is a problem");
    shutdown.request_stop();
    return client::Outcome::done();
  };
  native::must("work", topic.client.work({.topic = StalledTopic::kName, .subscription = "slow"},
                                         shutdown.get_token(), run));
  fault.admin.delete_topic(StalledTopic::kName);
  fault.clients.set_idle(false);
  return true;
}

// Each attempt is long enough to look like a healthy long job.
bool fail_long_job(const Fault& fault) {
  StalledTopic topic(fault, 0);
  fault.cluster.await("problem-remains",
                      [&] { return topic.has("consumer_stalled") ? "an earlier stall" : ""; });
  std::stop_source shutdown;
  const auto run = [&](const client::Job& job, const std::stop_token&) {
    if (!eventually(20 * kSecond, [&] { return topic.has("consumer_stalled"); })) {
      if (job.delivery_count == 8) violation("silent-stall", "a long job keeps failing");
      return client::Outcome::retry("it fails", 100);
    }
    if (job.delivery_count <= 3) violation("false-stall", "a job that is retried is a problem");
    shutdown.request_stop();
    return client::Outcome::done();
  };
  native::must("work",
               topic.client.work(
                   {.topic = StalledTopic::kName, .subscription = "failing", .max_deliveries = 10},
                   shutdown.get_token(), run));
  fault.admin.delete_topic(StalledTopic::kName);
  fault.clients.set_idle(false);
  return true;
}

bool stall_repair(const Fault& fault) {
  StalledTopic topic(fault, 2);
  Machine& corrupt = fault.cluster.machine(topic.partition.replicas.at(0));
  Machine& intact = fault.cluster.machine(topic.partition.replicas.at(1));
  intact.kill();
  corrupt.kill();  // or it would repair the batch from memory
  corrupt.disk().corrupt_batch(server::data_log(topic.partition.partition_id), 0);
  corrupt.release();
  return topic.check("repair_stalled", 60 * kSecond, [&] { intact.release(); });
}

bool stall_move(const Fault& fault) {
  StalledTopic topic(fault, 1);
  std::vector<Machine*> others = fault.cluster.members();
  std::erase(others, fault.cluster.controller());
  const Machine &from = *others.at(0), &to = *others.at(1);
  if (topic.partition.main != from.id())
    native::must("move", topic.admin.partition_move(StalledTopic::kName, 0, from.id()));
  fault.cluster.await_replicas();
  network::block(to.host(), from.host());
  native::must("move", topic.admin.partition_move(StalledTopic::kName, 0, to.id()));
  return topic.check("move_stalled", 120 * kSecond,
                     [&] { network::unblock(to.host(), from.host()); });
}

}  // namespace andyx::simulation
