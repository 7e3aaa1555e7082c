// The thread that sorts sealed generations by log, so that small batches of many logs can be read
// with few calls. It copies scattered runs to the open generation as extents, and the reclaimer
// then frees their old space. See "Sorting" in docs/internals/storage.md.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>

#include "storage/background_budget.h"
#include "storage/shard_parts.h"
#include "storage/space/reclaimer.h"
#include "storage/space/sort_plan.h"

namespace andyx::storage {

class Sorter {
 public:
  Sorter(const ShardParts& parts, Reclaimer& reclaimer, const ShardOptions& options);

  void run();  // until stop()

  // Saves where sorting starts if no generation is saved. That is the open one, so nothing that was
  // stored before format 7 or while sorting was off is rewritten. Call it before run().
  Status save_start() { return is_enabled_ && !saved_through_ ? finish_plan(true) : Status(); }

  // These may be called from any thread.
  void stop();
  void wake();  // a generation was sealed
  std::uint64_t sorted_bytes() const { return sorted_bytes_; }
  std::uint64_t errors() const { return errors_; }
  std::uint32_t unsorted_generations() const;
  SortingStatus status() const;

 private:
  using Clock = std::chrono::steady_clock;
  using Pause = std::optional<std::chrono::milliseconds>;  // nothing: until wake()

  bool wait(Pause pause);
  Result<Pause> step();
  Status survey(Generation generation);
  bool is_due();
  SortStall obstacle() const;
  Status sort();
  Status prefetch(std::span<const RunRow> rows, MinShares min_shares);
  Status copy(std::span<const RunRow> rows, std::uint64_t plan_bytes);
  Status finish_plan(bool has_sorted);
  bool has_room(std::uint64_t bytes) const;
  Status save(Generation through);
  Status rest(BackgroundJob::Duration pause);
  void obstructed(SortStall obstacle);
  void progressed();

  const ShardParts parts_;
  Reclaimer& reclaimer_;
  const std::uint64_t generation_bytes_;
  const bool may_write_, is_enabled_;
  BackgroundJob job_;
  const WorkLimits limits_;
  SortPlan plan_;  // has the runs of the generations in (done_through_, surveyed_through_]
  Generation surveyed_through_;
  std::optional<Generation> saved_through_;
  int failures_ = 0;  // of the current plan
  Clock::time_point planned_at_, checked_at_;
  std::uint64_t checked_written_bytes_ = 0;

  std::atomic<Generation> done_through_;
  std::atomic<std::uint64_t> sorted_bytes_{0}, errors_{0};

  mutable std::mutex mutex_;
  std::condition_variable wake_;
  bool is_stopping_ = false, is_woken_ = true;
  WorkProgress progress_, backlog_;
  SortStall obstacle_ = SortStall::kNone;  // of the plan that is due
  SortingStatus abandoned_;
};

}  // namespace andyx::storage
