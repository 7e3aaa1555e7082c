// Copies the live batches of sealed runs to the open generation, to empty generations or to sort
// them. Each step copies many runs and removes their rows in one group commit. One thread, which is
// not the writer's.
//
// A run with a lost batch stays where it is until that is repaired, because its bytes can return.
#pragma once

#include <deque>
#include <span>
#include <vector>

#include "storage/shard_parts.h"

namespace andyx::storage {

class Copier {
 public:
  explicit Copier(const ShardParts& parts) : parts_(parts) {}

  // Runs that change meanwhile stay behind. Returns kDiskFull if there is no room for copies.
  Status empty(std::span<const Generation> generations, const Rest& rest);

  // Queues runs, which are copied in this order.
  void add(std::span<const RunRow> rows) { rows_.insert(rows_.end(), rows.begin(), rows.end()); }
  bool is_done() const { return rows_.empty() && generations_.empty(); }
  // Copies about `step_bytes`, and returns the exact number. Producers wait for its sync, and
  // truncations also for its reads. A read that hangs fences the shard.
  Result<std::uint64_t> copy_step(std::size_t step_bytes);

 private:
  struct Copied {
    LogId log = 0;
    std::vector<AppendInfo> infos{};
    std::vector<SharedBytes> batches{};
  };
  struct Commit {
    std::vector<Copied> runs;
    IndexEdit edit;
    std::uint64_t bytes = 0;
  };

  Status read_run(const RunRow& row, std::size_t max_bytes, Commit& commit,
                  HangWatch::Scope& watched);
  static Status write(const ShardParts& parts, const Commit& commit);

  const ShardParts parts_;
  std::deque<RunRow> rows_;
  std::span<const Generation> generations_;  // whose runs follow
};

}  // namespace andyx::storage
