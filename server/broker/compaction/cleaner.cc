#include "server/broker/compaction/cleaner.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "protocol/net/threads.h"
#include "server/broker/compaction/stored_log.h"
#include "server/core/compaction/compaction_pass.h"

namespace andyx::server {
namespace {

constexpr std::size_t kLargeKeyBytes = 88 << 20;  // 10.09 million keys
constexpr std::size_t kSmallKeyBytes = 2 << 20;
constexpr std::chrono::milliseconds kOverloadedPause{5};
// The minimum share of a pass grows for this long, including its time in the queue, up to a half.
constexpr std::chrono::minutes kPassPatience{10};
constexpr double kMaxPassShare = 0.5;

std::unexpected<Error> pass_abandoned() {
  return fail(ErrorCode::kShuttingDown, "the compaction was cancelled");
}

}  // namespace

Cleaner::Cleaner(storage::StorageShard& shard, std::uint64_t memory_limit_bytes,
                 storage::BackgroundBudget& budget)
    : shard_(shard),
      budget_(budget),
      large_key_bytes_(
          std::clamp<std::uint64_t>(memory_limit_bytes / 12, kSmallKeyBytes, kLargeKeyBytes)) {}

Cleaner::~Cleaner() { stopping_ = true; }

void Cleaner::measure(PartitionId partition, const MeasureRequest& request,
                      std::optional<TimeUs> overdue_before_us, Measured done) {
  small_.submit([this, partition, request, overdue_before_us, done = std::move(done)]() mutable {
    if (stopping_) return done(pass_abandoned());
    done(measure_log(shard_, partition, request, overdue_before_us));
  });
}

void Cleaner::run(PartitionId partition, PassPlan plan, std::uint64_t bytes,
                  std::shared_ptr<PassControl> control, Finished done) {
  const bool small = bytes <= CompactionCore::kSmallLogBytes;
  auto job = [this, partition, plan = std::move(plan), control = std::move(control),
              key_bytes = small ? kSmallKeyBytes : large_key_bytes_, queued_at = budget_.now(),
              done = std::move(done)]() mutable {
    control->running = true;
    auto outcome = run_pass(partition, std::move(plan), key_bytes, *control, queued_at);
    if (outcome)
      ++counters_.passes;
    else if (!control->cancelled)
      ++counters_.failed_passes;
    done(std::move(outcome));
  };
  (small ? small_ : large_).submit(std::move(job));
}

Result<PassOutcome> Cleaner::run_pass(PartitionId partition, PassPlan plan, std::size_t key_bytes,
                                      PassControl& control, std::chrono::microseconds queued_at) {
  StoredLog log(shard_, partition, control.cancelled);
  CompactionPass pass(
      log, std::move(plan),
      {.max_keys = KeyWindow::keys_in(key_bytes), .seed = net::environment().random()});
  storage::BackgroundJob job(budget_);
  while (!pass.done()) {
    if (stopping_ || control.cancelled) return pass_abandoned();
    const PassCounters before = pass.counters();
    const Status stepped = pass.step();
    if (!stepped && stepped.error().code != ErrorCode::kOverloaded)
      return std::unexpected(stepped.error());
    if (!stepped) {
      net::sleep_for(kOverloadedPause);
      job.resume();
    }
    const PassCounters& after = pass.counters();
    counters_.read_bytes += after.read_bytes - before.read_bytes;
    counters_.written_bytes += after.written_bytes - before.written_bytes;
    counters_.removed_records += after.removed_records - before.removed_records;
    control.total_bytes = std::max(after.total_bytes, after.read_bytes);
    control.done_bytes = after.read_bytes;
    const double share =
        kMaxPassShare * storage::share_for_age(budget_.now() - queued_at, kPassPatience);
    const std::uint64_t written_bytes = after.written_bytes - before.written_bytes;
    if (const auto pause = job.end_step(share, written_bytes); pause.count() > 0)
      net::sleep_for(pause);
  }
  return pass.outcome();
}

}  // namespace andyx::server
