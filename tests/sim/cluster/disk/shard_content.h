// The logs and rows of a simulated shard: either those on the disk, or those that a process sees.
// No call waits.
#pragma once

#include "tests/sim/cluster/runtime/scheduler.h"
#include "tests/storage/support/memory_logs.h"

namespace andyx::simulation {

class ShardContent final : public storage::MemoryLogs {
 public:
  void copy_from(const ShardContent& other);

  // A group is written in these two steps instead of with submit().
  using MemoryLogs::apply;
  using MemoryLogs::check_contiguous;
  // Does both, for a group that was checked elsewhere. Skips appends to dropped logs.
  void write(storage::QueuedGroup& queued);
  Status submit(storage::WriteGroup, storage::WriteObserver&) override {
    return fail(ErrorCode::kBadArgument, "the content of a shard has no write queue");
  }
  Status close() override { return {}; }

  bool has_appends_in_flight(storage::LogId log) const;
  std::uint64_t bytes() const;
  // Returns the intact batches that overlap [from, to).
  std::vector<SharedBytes> batches(storage::LogId log, Offset from, Offset to) const;

  std::optional<storage::LostStretch> pick_batch(Rng& rng) const;
  // The log must have a batch with that offset.
  storage::LostStretch batch_at(storage::LogId log, Offset offset) const;
  // Destroys the batches in `stretch`, as far as they still exist, and adds them to lost().
  void lose(storage::LostStretch stretch);
};

}  // namespace andyx::simulation
