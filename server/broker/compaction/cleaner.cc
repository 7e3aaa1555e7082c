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

// Pauses a pass in proportion to how busy producers and readers keep storage. If they keep it busy
// all the time, the pass runs for a sixth of the time, and if they are idle, it does not pause.
class PassThrottle {
 public:
  PassThrottle(const storage::StorageShard& shard, const ReadPool* reads)
      : shard_(shard), reads_(reads), appending_us_(shard.status().appending_us) {}

  void pause_if_due() {
    const auto now = net::steady_now();
    if (now - resumed_ < kSlice) return;
    const std::uint64_t appending_us = shard_.status().appending_us;
    const Micros appending(appending_us - std::exchange(appending_us_, appending_us));
    const double writing = appending / Micros(now - std::exchange(sampled_, now));
    const double busy = reads_ != nullptr && reads_->is_busy() ? 1.0 : std::min(1.0, writing);
    const auto pause = std::min<Micros>((now - resumed_) * busy * kPauseRatio, kMaxPause);
    net::sleep_for(std::chrono::ceil<std::chrono::nanoseconds>(pause));
    resumed_ = net::steady_now();
  }

 private:
  using Micros = std::chrono::duration<double, std::micro>;
  static constexpr std::chrono::milliseconds kSlice{10}, kMaxPause{500};
  static constexpr double kPauseRatio = 5;

  const storage::StorageShard& shard_;
  const ReadPool* reads_;
  std::uint64_t appending_us_;
  net::Instant sampled_ = net::steady_now(), resumed_ = sampled_;
};

std::unexpected<Error> pass_abandoned() {
  return fail(ErrorCode::kShuttingDown, "the compaction was cancelled");
}

}  // namespace

Cleaner::Cleaner(storage::StorageShard& shard, std::uint64_t memory_limit_bytes,
                 const ReadPool* reads)
    : shard_(shard),
      reads_(reads),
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
              key_bytes = small ? kSmallKeyBytes : large_key_bytes_,
              done = std::move(done)]() mutable {
    control->running = true;
    auto outcome = run_pass(partition, std::move(plan), key_bytes, *control);
    if (outcome)
      ++counters_.passes;
    else if (!control->cancelled)
      ++counters_.failed_passes;
    done(std::move(outcome));
  };
  (small ? small_ : large_).submit(std::move(job));
}

Result<PassOutcome> Cleaner::run_pass(PartitionId partition, PassPlan plan, std::size_t key_bytes,
                                      PassControl& control) {
  StoredLog log(shard_, partition, control.cancelled);
  CompactionPass pass(
      log, std::move(plan),
      {.max_keys = KeyWindow::keys_in(key_bytes), .seed = net::environment().random()});
  PassThrottle throttle(shard_, reads_);
  while (!pass.done()) {
    if (stopping_ || control.cancelled) return pass_abandoned();
    const PassCounters before = pass.counters();
    const Status stepped = pass.step();
    if (!stepped && stepped.error().code != ErrorCode::kOverloaded)
      return std::unexpected(stepped.error());
    if (!stepped) net::sleep_for(kOverloadedPause);
    const PassCounters& after = pass.counters();
    counters_.read_bytes += after.read_bytes - before.read_bytes;
    counters_.written_bytes += after.written_bytes - before.written_bytes;
    counters_.removed_records += after.removed_records - before.removed_records;
    control.total_bytes = std::max(after.total_bytes, after.read_bytes);
    control.done_bytes = after.read_bytes;
    throttle.pause_if_due();
  }
  return pass.outcome();
}

}  // namespace andyx::server
