// Keeps the log index current in the background: it sweeps away the runs that retention and dropped
// logs have left behind, and writes summaries. Runs on the reclaimer's thread.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "storage/shard_parts.h"

namespace andyx::storage {

class IndexUpkeep {
 public:
  IndexUpkeep(const ShardParts& parts, Rest rest);

  // These do a bounded amount of work, and return whether more is waiting.
  Result<bool> sweep();
  Result<bool> summarize();

  // Sweeps are numbered from 1. Each removes all sealed runs that were dead when it started.
  std::uint64_t started_sweeps() const { return started_sweeps_; }
  std::uint64_t ended_sweeps() const { return started_sweeps_ - (unswept_.empty() ? 0 : 1); }

 private:
  Status sweep_step();
  Result<bool> list_dead_runs(LogId log, Offset& from, IndexEdit& edit);
  Status trim(LogId log, const Run& run, Offset start, IndexEdit& edit) const;
  Status correct_size(LogId log) const;
  Result<bool> list_summaries(LogId log, IndexEdit& edit) const;
  Status commit(IndexEdit edit) const;

  const ShardParts parts_;
  const Rest rest_;
  std::uint64_t started_sweeps_ = 0;
  // These have at most one entry per log.
  std::map<LogId, Offset> unswept_;
  std::set<LogId> unsummarized_;
};

}  // namespace andyx::storage
