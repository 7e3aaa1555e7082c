#include "tests/sim/cluster/nodes/running_jobs.h"

#include <algorithm>
#include <set>

namespace andyx::simulation {
namespace {

constexpr const char *kRunningTopic = "running", *kRunningQueue = "handlers";
constexpr std::uint32_t kLongKeys = 4, kShortKeys = 2;
constexpr int kShortJobsPerKey = 1'000;  // They outlast every fault.

}  // namespace

RunningJobs::RunningJobs(const Fault& fault, const Machine& preferred) : fault_(fault) {
  client::Client client = native::connect(fault.clients);
  client::Admin admin = client.admin();
  native::must("create", admin.create_topic(kRunningTopic, {1, 3}));
  native::must("create queue", admin.create_subscription(kRunningTopic, kRunningQueue,
                                                         {.type = client::SubscriptionType::kQueue,
                                                          .start = client::Start::earliest(),
                                                          .key_ordered = true,
                                                          .delivery = {.max_deliveries = 1'000}}));
  auto producer = native::must("open", client.producer({.topic = kRunningTopic}));
  const auto send = [&](const char* kind, std::uint32_t keys) {
    for (std::uint32_t key = 0; key < keys; ++key)
      native::must("send",
                   producer.send({.key = fmt::format("{}-{}", kind, key), .payload = kind}));
  };
  send("long", kLongKeys);
  for (int job = 0; job < kShortJobsPerKey; ++job) send("short", kShortKeys);
  native::must("flush", producer.flush());
  if (&main() != &preferred) fault.admin.elect(kRunningTopic, 0, preferred.id());
  add_worker(*rng_.pick(fault.cluster.members()));
  add_worker(*rng_.pick(fault.cluster.members()));
  await_all_keys();
}

Machine& RunningJobs::main() const {
  const auto topic = fault_.cluster.image()->topic_named(kRunningTopic).value();
  return fault_.cluster.machine(topic->partitions()[0].main);
}

void RunningJobs::add_worker(Machine& server) {
  const auto work = [this, address = server.config().listen.text()] {
    const client::ClientOptions options{
        .servers = {address},
        .on_warning = [](const client::Warning& warning) { note("{}", warning.message); }};
    for (const std::stop_source never;; sleep(kSecond)) {
      auto client = client::Client::connect(options);
      if (!client) continue;
      const Status status = client->work(
          {.topic = kRunningTopic,
           .subscription = kRunningQueue,
           .concurrency = kLongKeys + kShortKeys},
          never.get_token(), [this](const client::Job& job, const std::stop_token& cancelled) {
            return handle(job, cancelled);
          });
      if (!status) native::check_error(fault_.clients, "work", status.error());
    }
  };
  workers_.push_back(
      &fault_.clients.start_client(fmt::format("running-worker-{}", workers_.size()), work));
}

client::Outcome RunningJobs::handle(const client::Job& job, const std::stop_token& cancelled) {
  const std::string key = job.key.value_or("");
  note("job {} of key {} starts", job.offset, key);
  for (const Run& other : runs_) {
    if (other.key == key && !other.cancelled.stop_requested())
      violation("key-overlap", "job {} starts while {} has its key {}", job.offset, other.host,
                key);
  }
  count("checked.running-jobs");
  const auto run = runs_.insert(runs_.end(), {key, current_process()->host(), cancelled});
  const Time end = now() + rng_.between(500 * kMs, 3 * kSecond);
  while ((job.payload == "long" || now() < end) && !cancelled.stop_requested()) sleep(100 * kMs);
  runs_.erase(run);
  if (!cancelled.stop_requested()) return client::Outcome::done();
  if (keeps_locks_) violation("lock-lost", "job {} of key {} is cancelled", job.offset, key);
  count("checked.cancelled-handlers");
  return client::Outcome::retry("it was cancelled");
}

void RunningJobs::await_all_keys() const {
  std::set<std::string> keys;
  fault_.cluster.await("job-not-run", [&] {
    for (const Run& run : runs_) keys.insert(run.key);
    return keys.size() == kLongKeys + kShortKeys ? "" : fmt::format("{} keys run", keys.size());
  });
}

void RunningJobs::finish() {
  await_all_keys();
  std::ranges::for_each(workers_, &Process::kill);
  fault_.admin.delete_topic(kRunningTopic);
}

}  // namespace andyx::simulation
