// Counts the requests of one object store. Thread: any, concurrently.
#pragma once

#include <mutex>
#include <numeric>

#include "server/objects/object_store.h"

namespace andyx::server::objects {

inline std::uint64_t total_bytes(std::span<const SharedBytes> parts) {
  return std::accumulate(
      parts.begin(), parts.end(), std::uint64_t{0},
      [](std::uint64_t sum, const SharedBytes& part) { return sum + part.size(); });
}

class TrafficCounter {
 public:
  using Operation = RequestCounts StoreTraffic::*;

  void add(Operation operation, const RequestCounts& counts) {
    const std::lock_guard lock(mutex_);
    RequestCounts& total = traffic_.*operation;
    total.requests += counts.requests;
    total.errors += counts.errors;
    total.bytes += counts.bytes;
  }
  StoreTraffic totals() const {
    const std::lock_guard lock(mutex_);
    return traffic_;
  }

 private:
  mutable std::mutex mutex_;
  StoreTraffic traffic_;
};

}  // namespace andyx::server::objects
