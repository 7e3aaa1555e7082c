// Remembers when each other node has last pinged this one. A node whose port seems to be closed is
// still running if it pings, which tells a firewall from a stopped process. Any thread.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>

#include "protocol/base/ids.h"

namespace andyx::server {

class RecentPings {
 public:
  // `node` must be a member of the cluster, which bounds the entries.
  void note(NodeId node, std::uint64_t now_ms) {
    const std::lock_guard lock(mutex_);
    pinged_ms_[node] = now_ms;
  }

  bool has_pinged(NodeId node, std::uint64_t within_ms, std::uint64_t now_ms) const {
    const std::lock_guard lock(mutex_);
    const auto found = pinged_ms_.find(node);
    return found != pinged_ms_.end() && now_ms <= found->second + within_ms;
  }

 private:
  mutable std::mutex mutex_;
  std::map<NodeId, std::uint64_t> pinged_ms_;
};

}  // namespace andyx::server
