#include "server/broker/subscription/partition_outputs.h"

#include <algorithm>
#include <utility>

#include "server/base/log.h"
#include "server/broker/loop/dropped.h"
#include "server/broker/loop/replication_control.h"
#include "server/broker/memory/waiting_memory.h"
#include "server/broker/subscription/internal_producer.h"
#include "server/broker/subscription/subscribed_log.h"
#include "server/core/cluster/problem_kinds.h"
#include "server/core/metadata/output_sources.h"

namespace andyx::server {
namespace {

constexpr std::uint64_t kRetryOutputsMs = 500;

}  // namespace

PartitionOutputs::PartitionOutputs(SubscribedLog& partition)
    : partition_(partition),
      core_(partition.id(), net::wall_time_us()),
      memory_(charge_waiting(partition.loop().node().memory)) {}

void PartitionOutputs::restore(const CursorLog::Content& cursors) {
  for (const OutputSource& source : core_.restore(cursors.changes, !cursors.gaps.empty())) {
    const OffsetRange message{source.offset, source.offset};
    if (Subscription* subscription = partition_.subscriptions().find(source.subscription))
      subscription->acknowledge({&message, 1}, nullptr);
  }
  send();
  const auto has_outputs = [](const CursorChange& change) { return !change.outputs.empty(); };
  if (std::ranges::any_of(cursors.changes, has_outputs)) trim_later();
}

// Trimming writes the pending outputs twice, so it is rarer while there are many.
void PartitionOutputs::trim_later() {
  constexpr std::uint64_t kTrimAfterMs = 10'000, kPendingBytesPerMs = 64;
  copies_end_ = partition_.replicated_log(true).copy().end;
  if (std::exchange(awaits_trim_, true)) return;
  CoreLoop& loop = partition_.loop();
  const std::uint64_t delay_ms = kTrimAfterMs + (core_.pending_bytes() / kPendingBytesPerMs);
  loop.deadlines().add(loop.net_loop().now_ms() + delay_ms, alive_, [this] {
    awaits_trim_ = false;
    is_trim_due_ = true;
    partition_.cursor_log().write_soon();
  });
}

Offset PartitionOutputs::trim_now() {
  const Offset start = partition_.replicated_log(true).copy().start;
  if (start >= copies_end_) return start;
  is_trim_due_ = true;
  partition_.cursor_log().write_soon();
  return copies_end_;
}

void PartitionOutputs::committed() {
  core_.change_committed();
  send();
}

void PartitionOutputs::change_lost() {
  core_.change_lost();
  if (std::exchange(rewrites_, true)) return;
  CoreLoop& loop = partition_.loop();
  loop.deadlines().add(loop.net_loop().now_ms() + kRetryOutputsMs, alive_, [this] {
    rewrites_ = false;
    partition_.cursor_log().write_soon();
  });
}

void PartitionOutputs::await(Waiter waiter) {
  // While a target is unavailable, every new connection of a consumer repeats its requests.
  constexpr std::size_t kMaxWaiters = 100'000;
  if (!core_.is_pending(waiter.subscription, waiter.offset)) return waiter.done({});
  if (waiters_.size() >= kMaxWaiters) {
    for (Waiter& older : std::exchange(waiters_, {}))
      older.done(fail(ErrorCode::kTimedOut, "the outputs are stored, but not written yet",
                      "Repeat the acknowledgement with its outputs."));
  }
  waiters_.push_back(std::move(waiter));
}

void PartitionOutputs::close(const Error& reason) {
  if (reason.code == ErrorCode::kUnknownTopic && core_.pending_bytes() > 0)
    log::warn("dropping unconfirmed outputs, because their source topic was deleted",
              {{"partition", partition_.describe()}, {"bytes", core_.pending_bytes()}});
  for (Waiter& waiter : std::exchange(waiters_, {})) waiter.done(std::unexpected(reason));
}

// The record makes a deletion of the topic wait for its unavailable partitions.
void PartitionOutputs::report_outputs() {
  CoreLoop& loop = partition_.loop();
  const std::uint64_t now_ms = loop.net_loop().now_ms();
  if (now_ms < next_report_ms_ || loop.node().replication == nullptr) return;
  next_report_ms_ = now_ms + kRetryOutputsMs;
  // The partition's own copy of its topic is not replaced when only that record changes.
  const auto topic = loop.image().find_topic(partition_.topic_id());
  if (topic && !has_had_outputs(*topic))
    loop.node().replication->report_outputs(partition_.topic_id());
}

void PartitionOutputs::send() {
  CoreLoop& loop = partition_.loop();
  if (core_.pending_bytes() > 0) report_outputs();
  for (Outbox::Run& run : core_.take_runs()) {
    watched_[run.target].begin(partition_.loop(), {&problems::kOutputsStalled,
                                                   "write outputs from",
                                                   partition_.topic_id(),
                                                   partition_.index(),
                                                   {},
                                                   run.target.topic});
    StatusDone done = [this, alive = std::weak_ptr(alive_), target = run.target](Status stored) {
      if (!alive.expired()) sent(target, stored);
    };
    const auto topic = loop.image().find_topic(run.target.topic);
    if (topic && run.target.partition < topic->partitions().size() &&
        topic->created_us == run.target.created_us) {
      write_consecutive_batches(loop, *topic, run.target.partition, std::move(run.batches),
                                std::move(done));
      continue;
    }
    loop.net_loop().post([done = std::move(done)]() mutable {
      done(fail(ErrorCode::kUnknownTopic, "this node does not know the partition yet"));
    });
  }
  memory_.resize(core_.pending_bytes());
  // Subscriptions that wait for room check again.
  partition_.subscriptions().committed(partition_.core().stable_offset());
}

void PartitionOutputs::sent(const OutputTarget& target, const Status& stored) {
  CoreLoop& loop = partition_.loop();
  // Only this loop's metadata can prove a deletion. Another node may not know the topic yet.
  const auto topic = loop.image().find_topic(target.topic);
  const bool is_deleted =
      topic ? topic->created_us != target.created_us : target.topic < loop.image().next_topic_id;
  if (!stored && !is_deleted) {
    core_.run_failed(target);
    watched_[target].end(stored);
    return loop.deadlines().add(loop.net_loop().now_ms() + kRetryOutputsMs, alive_, [this, target] {
      core_.retry(target);
      send();
    });
  }
  watched_.erase(target);
  if (!stored) {
    const auto dropped = core_.sources_of_run(target);
    for (const Waiter& waiter : waiters_)
      if (dropped.contains({waiter.subscription, waiter.offset})) *waiter.is_dropped = true;
  }
  const std::uint64_t messages = core_.run_ended(target);
  if (!stored) {
    log::warn(
        "dropping outputs, because their topic was deleted",
        {{"partition", partition_.describe()}, {"topic_id", target.topic}, {"messages", messages}});
    report_dropped_outputs(loop.node(), partition_.topic_id(), messages);
  }
  partition_.cursor_log().write_soon();
  trim_later();
  send();
  for (Waiter& waiter : std::exchange(waiters_, {})) await(std::move(waiter));
}

}  // namespace andyx::server
