// Raises consumer_stalled, queue_limit_reached and locks_expiring. A subscription is sampled only
// while it has both consumers and unanswered messages, so that neither a delivery nor an idle
// partition pays for it.
#include <fmt/format.h>

#include "protocol/base/blocked_reason.h"
#include "server/broker/subscription/subscribed_log.h"
#include "server/broker/subscription/subscription.h"
#include "server/core/cluster/problem_kinds.h"

namespace andyx::server {

void Subscription::watch_progress() {
  constexpr std::uint64_t kProgressSampleMs = 5'000;
  if (const Offset job = core_.take_repeated_timeout(); job != kNoOffset) {
    constexpr std::uint64_t kLocksExpiringForMs = 300'000;
    expiring_job_ = job;
    if (std::exchange(locks_expiring_until_ms_,
                      partition_.loop().net_loop().now_ms() + kLocksExpiringForMs) == 0)
      report_repeated_timeout();
  }
  if (is_watching_progress_) return;
  const Offset oldest = core_.oldest_unanswered();
  if (streams_.empty() || oldest >= partition_.core().stable_offset()) {
    expected_until_ms_ = 0;
    watched_limit_.end();
    return watched_.end();
  }
  if (expected_until_ms_ == 0) expect_wait(ack_timeout_ms_);
  is_watching_progress_ = true;
  CoreLoop& loop = partition_.loop();
  loop.deadlines().add(loop.net_loop().now_ms() + kProgressSampleMs, alive_,
                       [this, oldest, failures = core_.run_at({.from = oldest}).failures] {
                         check_progress(oldest, failures);
                       });
}

// A long job and a long retry delay are not stalls.
void Subscription::expect_wait(std::uint64_t wait_ms) {
  watched_.end();
  wait_ms -= std::min(wait_ms, problems::kConsumerStalled.limits.waiting_ms);
  expected_until_ms_ =
      std::max(expected_until_ms_, partition_.loop().net_loop().now_ms() + wait_ms);
}

void Subscription::check_progress(Offset oldest_before, std::uint32_t failures_before) {
  is_watching_progress_ = false;
  const BlockedReason state = blocked_reason(blocked());
  const bool was_delivered = oldest_before < core_.next_fresh();
  const bool is_reported_elsewhere = state.code == "paused" ||
                                     partition_.reader().waits_for_healing() ||
                                     (state.code.starts_with("rate_") && !was_delivered) ||
                                     (state.code.starts_with("awaiting_") && !state.healthy);
  // A running job is no excuse for one that keeps failing. Each attempt can be long, and some job
  // of a busy queue is always running.
  constexpr std::uint32_t kMaxExcusedFailures = 2;
  const bool is_running = failures_before <= kMaxExcusedFailures &&
                          core_.awaits_running_job(oldest_before) &&
                          core_.run_at({.from = oldest_before}).failures == failures_before;
  if (core_.oldest_unanswered() != oldest_before || is_reported_elsewhere || is_running) {
    expect_wait(ack_timeout_ms_);
  } else if (partition_.loop().net_loop().now_ms() >= expected_until_ms_) {
    watched_.begin(partition_.loop(), {&problems::kConsumerStalled, "finish a delivery of",
                                       partition_.topic_id(), partition_.index(), record_->name});
    watched_.end(
        fail(ErrorCode::kTimedOut,
             fmt::format("offset {} of partition {} has not been {} subscription {} (state: {})",
                         oldest_before, partition_.index(),
                         was_delivered ? "acknowledged in" : "delivered to", record_->name,
                         state.description)));
  }
  check_queue_limits();
  watch_progress();
}

void Subscription::check_queue_limits() {
  const std::string_view limit = core_.reached_limit();
  if (limit.empty()) return watched_limit_.end();
  watched_limit_.begin(partition_.loop(),
                       {&problems::kQueueLimitReached, "start further jobs of",
                        partition_.topic_id(), partition_.index(), record_->name});
  watched_limit_.end(
      fail(ErrorCode::kLimitReached, fmt::format("in partition {} of subscription {}, {}",
                                                 partition_.index(), record_->name, limit)));
}

// The problem outlasts its job, which may be finished or a dead letter a moment later.
void Subscription::report_repeated_timeout() {
  constexpr std::uint64_t kRenewProblemMs = 10'000;
  CoreLoop& loop = partition_.loop();
  if (loop.net_loop().now_ms() >= locks_expiring_until_ms_) {
    locks_expiring_until_ms_ = 0;
    return watched_locks_.end();
  }
  watched_locks_.begin(loop, {&problems::kLocksExpiring, "finish a job within its lock in",
                              partition_.topic_id(), partition_.index(), record_->name});
  watched_locks_.end(fail(
      ErrorCode::kTimedOut,
      fmt::format(
          "the lock on offset {} of partition {} has expired more than once in subscription {}",
          expiring_job_, partition_.index(), record_->name)));
  loop.deadlines().add(loop.net_loop().now_ms() + kRenewProblemMs, alive_,
                       [this] { report_repeated_timeout(); });
}

}  // namespace andyx::server
