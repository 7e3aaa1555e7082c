// The partitions whose uploads keep failing. An attempt can read and write for a long time before
// it fails, so the pause before the next one is a growing multiple of that time. Pure; one thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>
#include <vector>

#include "protocol/net/threads.h"
#include "server/core/backup/manifest.h"

namespace andyx::server {

class UploadFailures {
 public:
  static constexpr std::chrono::minutes kMaxPause{10};

  void add(PartitionId id, const Error& error, std::chrono::nanoseconds spent, net::Instant now) {
    constexpr int kMaxFactor = 64;
    Failure& failure = failures_[id];
    failure.error = error;
    // The first failure is often a failover, so it causes no pause.
    failure.retry_at = now + std::min<std::chrono::nanoseconds>(failure.factor * spent, kMaxPause);
    failure.factor = std::clamp(2 * failure.factor, 2, kMaxFactor);
  }
  void forget(PartitionId id) { failures_.erase(id); }
  void keep_only(const std::vector<LogBackup>& logs) {
    std::map<PartitionId, Failure> kept;
    for (const LogBackup& log : logs) kept.insert(failures_.extract(log.partition));
    failures_ = std::move(kept);
  }

  bool has(PartitionId id) const { return failures_.contains(id); }
  // Returns the last error during the pause.
  Status check_due(PartitionId id, net::Instant now) const {
    const auto found = failures_.find(id);
    if (found == failures_.end() || now >= found->second.retry_at) return {};
    return std::unexpected(found->second.error);
  }

 private:
  struct Failure {
    Error error{};
    int factor = 0;
    net::Instant retry_at{};
  };

  std::map<PartitionId, Failure> failures_;  // at most one for each main of this node
};

}  // namespace andyx::server
