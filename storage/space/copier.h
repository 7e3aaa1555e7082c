// Empties generations by copying their live batches to the open one. Each step copies many runs and
// removes their rows in one group commit. Runs on the reclaimer's thread.
#pragma once

#include <deque>
#include <span>
#include <utility>
#include <vector>

#include "storage/shard_parts.h"

namespace andyx::storage {

class Copier {
 public:
  Copier(const ShardParts& parts, Rest rest) : parts_(parts), rest_(std::move(rest)) {}

  // Runs that change meanwhile stay behind. Returns kDiskFull if there is no room for copies.
  Status empty(std::span<const Generation> generations);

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

  Status copy_step(std::span<const Generation>& generations);
  Status read_run(const RunRow& row, Commit& commit);
  static Status write(const ShardParts& parts, const Commit& commit);

  const ShardParts parts_;
  const Rest rest_;
  std::deque<RunRow> rows_;  // that are left of one generation
};

}  // namespace andyx::storage
