#include "tests/sim/cluster/native/jobs.h"

#include <algorithm>
#include <set>

#include "protocol/net/threads.h"
#include "tests/sim/cluster/native/job_checker.h"

namespace andyx::simulation::native {
namespace {

using client::Outcome;

// A job's offset decides whether it is slow, exceeds its time limit, is rejected or has an output.
class JobsWorkload final : public Workload {
 public:
  explicit JobsWorkload(World& world) : world_(world), workers_(world) {}

  void start() override {
    const Plan& plan = world_.plan();
    client::Client client = connect(world_);
    client::Admin admin = client.admin();
    topic_.emplace(world_, admin,
                   TopicPlan{.name = kName,
                             .spec = {.partitions = rng_.one_in(2) ? 1U : 2U},
                             .has_delays = rng_.one_in(2),
                             .has_busy_key = rng_.one_in(2)});
    must("create topic", admin.create_topic(kTarget, 1));
    const bool is_ordered = !rng_.one_in(4), has_plain_consumer = rng_.one_in(4);
    has_overdue_jobs_ = rng_.one_in(2);
    const bool keeps_locks = plan.profile != Profile::kFaulty || plan.only_kills_nodes;
    milestone("jobs: ordered {}, plain consumer {}, overdue jobs {}", is_ordered,
              has_plain_consumer, has_overdue_jobs_);
    checker_.emplace(*topic_, JobChecker::Terms{.is_ordered = is_ordered,
                                                .keeps_locks = keeps_locks,
                                                .checks_order = plan.profile == Profile::kCalm ||
                                                                !has_plain_consumer});
    must("create queue",
         admin.create_subscription(kName, kQueue,
                                   {.type = client::SubscriptionType::kQueue,
                                    .start = client::Start::earliest(),
                                    .key_ordered = is_ordered,
                                    .delivery = {.ack_timeout_ms = JobChecker::kAckTimeout / kMs,
                                                 .max_deliveries = 1'000,
                                                 .backoff_ms = 200,
                                                 .max_backoff_ms = 400}}));
    const auto crashes =
        keeps_locks ? ClientGroup::Crashes::kNever : ClientGroup::Crashes::kSometimes;
    for (const char* name : {"jobs-worker0", "jobs-worker1", "jobs-worker2"})
      workers_.start(name, crashes, [this](client::Client& own, Rng& rng) { work(own, rng); });
    if (has_plain_consumer)
      workers_.start("jobs-consumer", crashes,
                     [this](client::Client& own, Rng& rng) { consume(own, rng); });
    if (plan.profile == Profile::kCalm && !plan.limits_queue_size)
      net::Thread([this] { watch_slots(); }).detach();
  }

  void finish() override {
    client::Client client = connect(world_);
    client::Admin admin = client.admin();
    is_finishing_ = true;
    topic_->finish(admin);
    await_empty_queue(admin);
    workers_.stop();
    checker_->finish();
    check_outputs(admin);
    if (world_.plan().profile != Profile::kCalm || has_overdue_jobs_ ||
        world_.plan().limits_queue_size)
      return;
    for (const client::ProblemInfo& problem : must("list problems", admin.problems()).problems)
      if (problem.subscription == kQueue && problem.code != "dead_letters" &&
          problem.topic.ends_with(kName))
        violation("false-problem", "{}", problem.summary);
  }

 private:
  static constexpr const char *kName = "jobs", *kTarget = "jobs-target", *kQueue = "runners";

  static bool has_output(Offset offset) { return offset % 5 == 1; }
  static bool is_rejected(Offset offset) { return offset % 40 == 39; }
  static std::string output_of(JobChecker::Id id) {
    return fmt::format("{}/{}", id.first, id.second);
  }

  // Each worker is replaced from time to time.
  void work(client::Client& client, Rng& rng) {
    const auto concurrency = static_cast<std::uint32_t>(rng.between(1, 6));
    const Time leave_at = now() + rng.between(5 * kSecond, 60 * kSecond);
    std::int64_t& free_slots = free_slots_[current_process()->host()] = concurrency;
    std::stop_source shutdown;
    bool has_returned = false;
    const net::Thread stopper([&] {
      while (!has_returned && !workers_.is_stopping() && now() < leave_at) sleep(100 * kMs);
      free_slots -= concurrency;
      shutdown.request_stop();
    });
    const Status status =
        client.work({.topic = kName,
                     .subscription = kQueue,
                     .concurrency = concurrency,
                     .time_limit_ms = JobChecker::kTimeLimit / kMs},
                    shutdown.get_token(), [&](client::Job& job, const std::stop_token& cancelled) {
                      --free_slots;
                      const JobChecker::Id id{job.partition, job.offset};
                      const std::uint32_t run =
                          checker_->started(id, job.key.value_or(""), job.deliver_at_us != 0);
                      const Outcome outcome = handle(id, run, cancelled, rng);
                      if (has_output(job.offset))
                        job.outputs.push_back({.topic = kTarget, .payload = output_of(id)});
                      checker_->ended(id, run, outcome.kind);
                      ++free_slots;
                      return outcome;
                    });
    has_returned = true;
    if (!status)
      check_error(world_, "work", status.error(),
                  world_.plan().nodes == 1 ? Profile::kPlanned : Profile::kFaulty);
  }

  Outcome handle(JobChecker::Id id, std::uint32_t run, const std::stop_token& cancelled, Rng& rng) {
    const Offset offset = id.second;
    if (is_rejected(offset)) return Outcome::reject("it is invalid");
    if (is_finishing_) return Outcome::done();
    if (has_overdue_jobs_ && offset % 60 == 11) {
      // Every run ignores its cancellation and outlasts its lock, so only a late ack can count.
      sleep(JobChecker::kTimeLimit + JobChecker::kAckTimeout + kSecond);
      count("checked.late-successes");
    } else if (has_overdue_jobs_ && offset % 60 == 42 && run == 1) {
      // The other workers have had room for the job if they have had free slots all the time.
      const std::string own = current_process()->host();
      bool were_free = true;
      const bool is_rerun = eventually(JobChecker::kTimeLimit + (4 * JobChecker::kAckTimeout), [&] {
        were_free = were_free && std::ranges::any_of(free_slots_, [&](const auto& worker) {
                      return worker.first != own && worker.second > 1;
                    });
        return checker_->record(id).runs > 1;
      });
      if (!is_rerun && were_free && world_.plan().profile == Profile::kCalm)
        violation("lock-leaked", "job {} stays locked", output_of(id));
      return Outcome::retry("it has hung");
    } else if (offset % 15 == 3) {
      if (eventually(rng.below(JobChecker::kTimeLimit - (200 * kMs)),
                     [&] { return cancelled.stop_requested(); }))
        return Outcome::retry("it was cancelled");
    } else {
      sleep(rng.below(200 * kMs));
    }
    return rng.one_in(12) ? Outcome::retry("it has failed", rng.one_in(3) ? 700 : 0)
                          : Outcome::done();
  }

  void consume(client::Client& client, Rng& rng) {
    auto consumer = client.subscribe({.topic = kName, .subscription = kQueue});
    if (!consumer) return check_error(world_, "subscribe", consumer.error());
    while (!workers_.is_stopping()) {
      auto batch = consumer->poll(300);
      if (!batch) return check_error(world_, "poll", batch.error());
      for (client::Message message; batch->next(message);) {
        const JobChecker::Id id{message.partition, message.offset};
        // These are left to the workers.
        if (has_output(message.offset) || is_rejected(message.offset)) {
          consumer->answer(client::AnswerKind::kGiveBack, id.first, {id.second, id.second});
          continue;
        }
        const std::uint32_t run = checker_->started(id, std::string(message.key.value_or("")),
                                                    message.deliver_at_us != 0, true);
        sleep(rng.below(100 * kMs));
        const bool fails = rng.one_in(12);
        checker_->ended(id, run, fails ? Outcome::Kind::kRetry : Outcome::Kind::kDone);
        fails ? consumer->unacknowledge(message) : consumer->acknowledge(message);
      }
    }
    static_cast<void>(consumer->close());  // It reports late acks, which faults can cause.
  }

  void watch_slots() {
    for (; !is_finishing_; sleep(200 * kMs))
      checker_->check_waiting(
          std::ranges::any_of(free_slots_, [](const auto& worker) { return worker.second > 0; }));
  }

  void await_empty_queue(client::Admin& admin) {
    std::string backlog;
    const auto is_empty = [&] {
      sleep(500 * kMs);
      backlog.clear();
      for (const auto& partition :
           must("describe", admin.describe_subscription(kName, kQueue)).partitions) {
        const Offset end = topic_->ledger(partition.partition).end();
        if (partition.floor >= end && partition.delayed + partition.lag_messages == 0) continue;
        backlog = fmt::format("partition {} has the ack floor {} of {}, and {} jobs in flight; {}",
                              partition.partition, partition.floor, end, partition.in_flight,
                              partition.blocked);
      }
      return backlog.empty();
    };
    // A key advances by one job per commit, which is slow on slow disks.
    if (!eventually(kFinishTimeout + (topic_->ledger(0).end() * 500 * kMs), is_empty))
      violation("not-delivered", "{}", backlog);
  }

  void check_outputs(client::Admin& admin) {
    std::set<std::string> missing;
    for (std::uint32_t partition = 0; partition < topic_->plan().spec.partitions; ++partition) {
      for (Offset offset = 0; offset < topic_->ledger(partition).end(); ++offset)
        if (has_output(offset)) missing.insert(output_of({partition, offset}));
    }
    Offset next = 0;
    const bool is_complete = eventually(kFinishTimeout, [&] {
      auto result = must("read", admin.read(kTarget, 0, next, 1U << 20U, 500));
      for (client::Message message; result.messages.next(message); ++next) {
        if (missing.erase(std::string(message.payload)) == 0)
          violation("output-twice", "job {}", message.payload);
      }
      return missing.empty() && next >= result.committed_offset;
    });
    if (!is_complete) violation("output-lost", "job {}", *missing.begin());
  }

  World& world_;
  Rng rng_ = random_stream(kName);
  std::optional<Topic> topic_;
  std::optional<JobChecker> checker_;
  ClientGroup workers_;
  std::map<std::string, std::int64_t> free_slots_;  // by host; not positive during a shutdown
  bool has_overdue_jobs_ = false, is_finishing_ = false;
};

}  // namespace

WorkloadKind jobs_workload() {
  return {"jobs", [](World& world) -> std::unique_ptr<Workload> {
            return std::make_unique<JobsWorkload>(world);
          }};
}

}  // namespace andyx::simulation::native
