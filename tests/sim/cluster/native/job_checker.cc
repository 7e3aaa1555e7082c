#include "tests/sim/cluster/native/job_checker.h"

#include <algorithm>
#include <set>

namespace andyx::simulation::native {
namespace {

std::string job_name(JobChecker::Id id) { return fmt::format("job {}/{}", id.first, id.second); }

bool is_locked(const JobChecker::Record& job) {
  return std::ranges::any_of(
      job.running, [](const auto& run) { return now() < run.second + JobChecker::kTimeLimit; });
}

}  // namespace

std::uint32_t JobChecker::started(Id id, const std::string& key, bool is_delayed, bool is_plain) {
  Record& job = records_[id];
  note("{} of key {} starts run {}", job_name(id), key, job.runs + 1);
  if (job.runs == 0) by_key_[key].push_back(id);
  job.key = key;
  job.is_delayed = is_delayed;
  for (const auto& [run, since] : job.running)
    if (job.overdue_at == 0 && now() >= since + kTimeLimit) job.overdue_at = now();
  const bool is_calm = topic_.world().plan().profile == Profile::kCalm;
  job.had_plain_run = job.had_plain_run || is_plain;
  if (terms_.keeps_locks && (is_calm || !job.had_plain_run)) {
    if (is_locked(job)) violation("lock-lost", "{} starts while it is running", job_name(id));
    // A late ack can cross a redelivery, or wait for a new main.
    const bool is_excused = job.overdue_at != 0 && (!is_calm || now() < job.succeeded_at + kSecond);
    if (job.succeeded_at != 0 && !is_excused)
      violation("job-repeated", "{} has succeeded at {} ms", job_name(id), job.succeeded_at / kMs);
    if (terms_.is_ordered) check_key(id, job);
  }
  job.running[++job.runs] = now();
  count("checked.job-runs");
  return job.runs;
}

// If a late ack has finished a job, a change of the main frees its key.
void JobChecker::check_key(Id id, const Record& job) {
  const bool is_calm = topic_.world().plan().profile == Profile::kCalm;
  for (const Id& other : by_key_[job.key]) {
    const Record& record = records_[other];
    if (other != id && is_locked(record) &&
        (is_calm || (record.overdue_at == 0 && job.overdue_at == 0 && !record.had_plain_run)))
      violation("key-overlap", "{} starts while {} is running", job_name(id), job_name(other));
  }
}

void JobChecker::ended(Id id, std::uint32_t run, client::Outcome::Kind outcome) {
  using enum client::Outcome::Kind;
  Record& job = records_.at(id);
  note("{} ends run {} with outcome {}", job_name(id), run, int{std::to_underlying(outcome)});
  if (job.overdue_at == 0 && now() >= job.running.at(run) + kTimeLimit) job.overdue_at = now();
  job.running.erase(run);
  job.is_rejected = job.is_rejected || outcome == kReject;
  if (outcome != kDone || job.succeeded_at != 0) return;
  job.succeeded_at = now();
  if (!terms_.is_ordered || !terms_.checks_order || job.is_delayed) return;
  Offset& last = last_success_[job.key];
  if (id.second < last) violation("key-order", "{} succeeds after offset {}", job_name(id), last);
  last = id.second;
}

void JobChecker::check_waiting(bool has_free_slot) {
  constexpr Time kMaxWait = 4 * kSecond;  // for a busy key, two samples and the reading
  for (std::uint32_t partition = 0; partition < topic_.plan().spec.partitions; ++partition) {
    Ledger& ledger = topic_.ledger(partition);
    std::map<std::string, Offset> first;  // the job without a delay that each key runs next
    std::set<std::string> occupied;
    std::vector<Offset> waiting;
    for (Offset offset = 0; offset < ledger.end(); ++offset) {
      const SentMessage* const message = ledger.at(offset);
      if (message == nullptr) continue;
      const Record& job = records_[{partition, offset}];
      const bool is_finished = job.succeeded_at != 0 || job.is_rejected;
      const bool is_due = message->deliver_at_us <= net::wall_time_us();
      if (!job.running.empty() ||
          (!is_finished && is_due && (job.runs > 0 || message->deliver_at_us != 0)))
        occupied.insert(message->key);
      if (is_finished || job.runs > 0 || !is_due) continue;
      waiting.push_back(offset);
      first.try_emplace(message->key, offset);
    }
    for (const Offset offset : waiting) {
      const std::string& key = ledger.at(offset)->key;
      const bool may_run =
          !terms_.is_ordered || (first.at(key) == offset && !occupied.contains(key));
      Time& since = records_[{partition, offset}].runnable_since;
      if (!has_free_slot || !may_run || since == 0) since = now();
      if (now() > since + kMaxWait)
        violation("idle-worker", "{} could have run since {} ms", job_name({partition, offset}),
                  since / kMs);
    }
  }
}

void JobChecker::finish() {
  for (std::uint32_t partition = 0; partition < topic_.plan().spec.partitions; ++partition) {
    for (Offset offset = 0; offset < topic_.ledger(partition).end(); ++offset) {
      const Record& job = records_[{partition, offset}];
      if (job.succeeded_at == 0 && !job.is_rejected)
        violation("job-not-run", "{} is finished without a success", job_name({partition, offset}));
    }
  }
}

}  // namespace andyx::simulation::native
