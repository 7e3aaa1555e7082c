// Follows how long the commits of a node's disks take and how much they write, for its heartbeats.
// Thread: the control loop.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <utility>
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
    Latest& latest = disks_[disk].latest;
    if (status.syncs != latest.syncs || status.sync_running_us != 0)
      latest = {status.syncs, now_ms};
    observations.recent_bytes += disks_[disk].writes.add(status.written_bytes, now_ms);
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
  struct RecentWrites {
    // Takes the disk's counter, and returns a sum in which older writes fade.
    std::uint64_t add(std::uint64_t written_bytes, std::uint64_t now_ms) {
      constexpr double kFadeMs = 5'000;
      sum *= std::exp(-static_cast<double>(now_ms - std::exchange(at_ms, now_ms)) / kFadeMs);
      sum += static_cast<double>(written_bytes - std::min(total, written_bytes));
      total = written_bytes;
      return static_cast<std::uint64_t>(sum);
    }

    std::uint64_t total = 0, at_ms = 0;
    double sum = 0;
  };
  struct Disk {
    Latest latest;
    RecentWrites writes;
  };
  std::vector<Disk> disks_;
};

}  // namespace andyx::server
