// The part of ReceiveBuffer that keeps track of a queue's locks: claims, lost locks, and the runs
// of a worker. docs/protocol.md has the rules under "Claims and workers".
#include <algorithm>
#include <ranges>
#include <utility>

#include "clients/cpp/src/receive_buffer.h"

namespace andyx::client {
namespace {

using Stage = JobTable::Stage;

// Bounds how often check_runs() goes through all jobs.
constexpr std::uint64_t kMinCheckIntervalMs = 10;
constexpr std::uint32_t kImpliedLockLimitMs = 5'000;  // if the server specifies none
constexpr std::string_view kReplaced = "its offset has another message now";

HeldRanges set_of(const std::vector<OffsetRange>& ranges) {
  HeldRanges set;
  for (const OffsetRange& range : ranges) set.add(range);
  return set;
}

// A message that cannot be decoded counts as another one, so that taking it reports the error.
bool is_same_message(const ReceiveBuffer::Received& received, const JobRun& run) {
  if (run.append_time_us == 0) return true;
  auto batch = SplitDelivery(received.partition, received.batches, {}).message_at(run.offset);
  Message message;
  return batch && batch->next(message) && message.append_time_us == run.append_time_us;
}

}  // namespace

// ---- Claims ----

void ReceiveBuffer::start_job(Received& received) {
  const Offset offset = received.ranges.front().first;
  if (is_worker()) {
    received.run = std::make_shared<JobRun>();
    received.run->partition = received.partition;
    received.run->offset = offset;
    received.run->started_ms = clock_ms();
  }
  slots_[received.partition].jobs.add(offset, received.run);
}

bool ReceiveBuffer::takes_claims(std::uint32_t partition) const {
  const std::lock_guard lock(mutex_);
  return partition < slots_.size() && slots_[partition].terms.takes_claims;
}

std::vector<std::uint32_t> ReceiveBuffer::partitions_with_lock_limit() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::uint32_t> partitions;
  for (std::uint32_t i = 0; i < slots_.size(); ++i)
    if (slots_[i].terms.lock_limit_ms != 0) partitions.push_back(i);
  return partitions;
}

std::vector<JobClaim> ReceiveBuffer::claims(std::uint32_t partition) const {
  const std::lock_guard lock(mutex_);
  return slots_[partition].jobs.claims();
}

void ReceiveBuffer::forget_claims(std::uint32_t partition) {
  const std::lock_guard lock(mutex_);
  slots_[partition].jobs.remove(JobTable::kAll);
}

// Treats the claims as held until the next stream says otherwise. The server releases all other
// jobs itself, so a request to redeliver one of them could only hit a later delivery.
void ReceiveBuffer::keep_claimed_jobs(Slot& slot) {
  HeldRanges unclaimed;
  unclaimed.add(JobTable::kAll);
  slot.jobs.remove_if(JobTable::kAll, [&](Offset offset, const JobTable::Entry& job) {
    const OffsetRange range{offset, offset};
    if (job.stage == Stage::kReturning) unclaimed.remove(range);
    if (job.stage != Stage::kRunning) return false;
    if (slot.in_hand.common(range).empty()) return true;  // Its batch has ended unread.
    if (keeps_order(slot)) slot.held.add(range);
    return false;
  });
  drop_queued(slot, redelivers, unclaimed);
}

void ReceiveBuffer::reject_claims(std::uint32_t partition, const RejectedClaims& rejected) {
  Slot& slot = slots_[partition];
  for (const OffsetRange& range : rejected.invalid) {
    void_jobs(partition, range, kReplaced);
    slot.given_back.add(range);
  }
  drop_queued(slot, [](AnswerKind) { return true; }, set_of(rejected.invalid));
  for (const OffsetRange& range : rejected.finished) {
    cancel_finished(slot, range);
    // If its response has been sent, this worker may have finished the job itself.
    slot.jobs.for_each(range, [this](Offset, const JobTable::Entry& job) {
      if (job.run == nullptr || job.stage == Stage::kReturning || job.sent) return;
      reports_.lock_lost(*job.run, "the job was finished elsewhere before the worker reconnected");
      reports_due();
    });
  }
  lose_jobs(partition, rejected.finished, {});
  lose_jobs(partition, rejected.lost, "it had expired when the worker reconnected");
}

// Removes these offsets from the answers that have not been sent.
void ReceiveBuffer::drop_queued(Slot& slot, AnswerQueue::Kinds kinds, const HeldRanges& gone) {
  if (gone.empty() || !slot.answers.contains(kinds)) return;
  std::vector<AnswerQueue::Group> kept;
  while (!slot.answers.empty()) {
    AnswerQueue::Group group = slot.answers.take(~std::size_t{0});
    if (kinds(group.kind)) drop_from_group(slot, group, gone);
    if (!group.ranges.empty()) kept.push_back(std::move(group));
  }
  for (AnswerQueue::Group& group : std::views::reverse(kept))
    slot.answers.put_back(std::move(group));
}

// ---- Lost locks ----

// Records that the stream does not hold these jobs. Without a `cause`, it reports nothing.
void ReceiveBuffer::lose_jobs(std::uint32_t partition, const Ranges& ranges,
                              std::string_view cause) {
  Slot& slot = slots_[partition];
  for (const OffsetRange& range : ranges) {
    slot.held.remove(range);
    slot.copies.remove(range);
    slot.jobs.remove_if(range, [&](Offset offset, JobTable::Entry& job) {
      if (job.stage == Stage::kReturning) return true;
      if (!std::exchange(job.lost, true) && !cause.empty()) {
        job.run ? reports_.lock_lost(*job.run, cause) : reports_.plain_lock_lost(partition, offset);
        if (job.run && job.stage == Stage::kRunning && kind_.key_ordered) reports_.cancel(job.run);
        reports_due();
      }
      return job.run == nullptr;
    });
  }
  const HeldRanges gone = set_of(ranges);
  drop_queued(slot, redelivers, gone);
  drop_prefetched(partition, gone);
}

void ReceiveBuffer::locks_expired(std::uint32_t partition, const Ranges& ranges) {
  const std::lock_guard lock(mutex_);
  lose_jobs(partition, ranges, "its ack timeout passed");
}

void ReceiveBuffer::cancel_finished(Slot& slot, OffsetRange range) {
  slot.jobs.for_each(range, [&](Offset, JobTable::Entry& job) {
    job.finished = true;
    if (job.run == nullptr || job.stage != Stage::kRunning) return;
    reports_.cancel(job.run);
    reports_due();
  });
}

void ReceiveBuffer::finished_by_other(std::uint32_t partition, const Ranges& ranges) {
  const std::lock_guard lock(mutex_);
  for (const OffsetRange& range : ranges) cancel_finished(slots_[partition], range);
  const HeldRanges gone = set_of(ranges);
  for (const Received& received : queue_) {
    if (received.partition != partition) continue;
    for (const OffsetRange& range : received.ranges)
      for (const OffsetRange& prefetched : gone.common(range)) give_back(partition, prefetched);
  }
  drop_prefetched(partition, gone);
}

// Forgets jobs for which nothing may be sent any more, and cancels their handlers. Without a
// `cause`, it reports nothing.
void ReceiveBuffer::void_jobs(std::uint32_t partition, OffsetRange range, std::string_view cause) {
  Slot& slot = slots_[partition];
  slot.jobs.remove_if(range, [&](Offset offset, const JobTable::Entry& job) {
    slot.in_hand.remove({offset, offset});
    slot.held.remove({offset, offset});
    if (job.run == nullptr || job.stage == Stage::kReturning) return true;
    if (!cause.empty()) reports_.lock_lost(*job.run, cause);
    if (job.stage == Stage::kRunning) reports_.cancel(job.run);
    reports_due();
    return true;
  });
}

void ReceiveBuffer::note_late_ack(std::uint32_t partition, AnswerKind kind, Offset first,
                                  std::uint64_t count) {
  if (kind_.type != SubscriptionType::kQueue || !settles(kind)) return;
  reports_.ack_refused(partition, first, count);
  reports_due();
}

void ReceiveBuffer::reports_due() {
  work_.reports = true;
  tell_work();
}

JobReports::Due ReceiveBuffer::take_reports() {
  const std::lock_guard lock(mutex_);
  return reports_.take(clock_ms());
}

// ---- The runs of a worker ----

// Adds to `kept` the jobs of a delivery that must not run again, because their handler is still
// running or has succeeded.
void ReceiveBuffer::keep_redelivered_runs(const Received& received, HeldRanges& kept) {
  Ranges replaced;
  for (const OffsetRange& range : received.ranges) {
    slots_[received.partition].jobs.for_each(range, [&](Offset offset, JobTable::Entry& job) {
      if (job.stage == Stage::kReturning) return;
      if (!is_same_message(received, *job.run)) return replaced.push_back({offset, offset});
      job.lost = false;
      kept.add({offset, offset});
    });
  }
  for (const OffsetRange& range : replaced) void_jobs(received.partition, range, kReplaced);
  drop_queued(slots_[received.partition], settles, set_of(replaced));
}

bool ReceiveBuffer::end_run(const JobRun& run, const Verdict& verdict) {
  std::unique_lock lock(mutex_);
  if (verdict.outputs)
    changed_.wait(lock, [this] { return cancelled_for_shutdown_ || has_room_for_outputs(); });
  Slot& slot = slots_[run.partition];
  const OffsetRange range{run.offset, run.offset};
  const JobTable::Entry* const job = slot.jobs.find(run);
  if (job == nullptr) {
    if (verdict.outputs)
      verdict.outputs->outcome = andyx::fail(ErrorCode::kNotYours, "the job's lock was lost");
    return false;
  }
  const bool was_stopped = job->finished || (cancelled_for_shutdown_ && !job->overdue &&
                                             verdict.kind == AnswerKind::kUnacknowledge);
  if (verdict.outputs) {
    queue_outputs(run.partition, run.offset, verdict.outputs);
  } else if (verdict.kind == AnswerKind::kAcknowledge) {
    answer_ours(verdict, run.partition, range);
  } else if (job->lost) {
    slot.in_hand.remove(range);
    slot.jobs.remove(range);
  } else {
    if (was_stopped && !job->finished) {
      reports_.job_interrupted(run);
      reports_due();
    }
    answer_ours(was_stopped ? Verdict{.kind = AnswerKind::kGiveBack} : verdict, run.partition,
                range);
  }
  return !was_stopped;
}

ReceiveBuffer::Ranges ReceiveBuffer::jobs_to_extend(std::uint32_t partition) const {
  const std::lock_guard lock(mutex_);
  return slots_[partition].jobs.to_extend();
}

void ReceiveBuffer::locks_confirmed(std::uint32_t partition, std::uint64_t sent_ms) {
  const std::lock_guard lock(mutex_);
  slots_[partition].locks_confirmed_ms = std::max(slots_[partition].locks_confirmed_ms, sent_ms);
}

std::uint64_t ReceiveBuffer::check_runs(std::uint64_t now_ms) {
  const std::lock_guard lock(mutex_);
  // No job that starts from now on can have an earlier deadline.
  std::uint64_t wait_ms = worker_->time_limit_ms;
  const auto has_passed = [&](std::uint64_t deadline_ms) {
    if (deadline_ms > now_ms) wait_ms = std::min(wait_ms, deadline_ms - now_ms);
    return deadline_ms <= now_ms;
  };
  for (Slot& slot : slots_) {
    const std::uint64_t limit_ms =
        slot.terms.lock_limit_ms != 0 ? slot.terms.lock_limit_ms : kImpliedLockLimitMs;
    wait_ms = std::min(wait_ms, limit_ms);
    slot.jobs.for_each(JobTable::kAll, [&](Offset, JobTable::Entry& job) {
      if (job.stage != Stage::kRunning || job.overdue) return;
      const std::uint64_t started_ms = job.run->started_ms;
      if (has_passed(started_ms + worker_->time_limit_ms)) {
        job.overdue = true;
        reports_.time_limit_exceeded(*job.run);
        reports_.cancel(job.run);
        return reports_due();
      }
      if (job.lost || job.unconfirmed ||
          !has_passed(std::max(started_ms, slot.locks_confirmed_ms) + limit_ms))
        return;
      job.unconfirmed = true;
      reports_.lock_lost(*job.run, "the server has not confirmed it in time");
      if (kind_.key_ordered) reports_.cancel(job.run);
      reports_due();
    });
  }
  return std::max(wait_ms, kMinCheckIntervalMs);
}

void ReceiveBuffer::stop_intake() {
  const std::lock_guard lock(mutex_);
  intake_stopped_ = true;
  for (std::uint32_t i = 0; i < slots_.size(); ++i)
    if (slots_[i].waiting > 0) return_received(i);
  changed_.notify_all();
}

void ReceiveBuffer::cancel_for_shutdown() {
  const std::lock_guard lock(mutex_);
  cancelled_for_shutdown_ = true;
  changed_.notify_all();
  for (Slot& slot : slots_) {
    slot.jobs.for_each(JobTable::kAll, [&](Offset, const JobTable::Entry& job) {
      if (job.stage == Stage::kRunning) reports_.cancel(job.run);
    });
  }
  reports_due();
}

}  // namespace andyx::client
