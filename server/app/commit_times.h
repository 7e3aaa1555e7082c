// Follows how long the commits of a node's disks take, for its heartbeats. Thread: the control
// loop.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "server/core/cluster/observations.h"
#include "storage/storage_shard.h"

namespace andyx::server {

class CommitTimes {
 public:
  // Adds one disk to `observations`. The disks that have committed recently take precedence.
  void add(std::size_t disk, const storage::ShardStatus& status, std::uint64_t now_ms,
           Observations& observations) {
    // One slow commit of an otherwise idle disk must not last long enough for a verdict.
    constexpr std::uint64_t kRecentMs = 3'000, kLongestMs = 3'600'000;
    disks_.resize(std::max(disks_.size(), disk + 1));
    Latest& latest = disks_[disk];
    if (status.syncs != latest.syncs || status.sync_running_us != 0)
      latest = {status.syncs, now_ms};
    const bool is_recent = now_ms - latest.seen_ms < kRecentMs;
    const auto ms = static_cast<std::uint32_t>(
        std::min(std::max(status.last_sync_us, status.sync_running_us) / 1'000, kLongestMs));
    if (std::pair(is_recent, ms) <=
        std::pair(observations.has_recent_commit, observations.commit_ms))
      return;
    observations.has_recent_commit = is_recent;
    observations.commit_ms = ms;
  }

 private:
  struct Latest {
    std::uint64_t syncs = 0, seen_ms = 0;
  };
  std::vector<Latest> disks_;
};

}  // namespace andyx::server
