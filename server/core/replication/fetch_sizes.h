// Decides how many bytes a follower requests in a fetch. A log has one fetch in flight, so this
// size per round trip is the highest rate at which it can replicate or catch up.
//
// Pure; one thread. Each loop has one for all its logs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_set>

#include "protocol/base/ids.h"
#include "protocol/base/limits.h"

namespace andyx::server {

class FetchSizes {
 public:
  static constexpr std::size_t kNormalBytes = 1 * limits::kMiB, kLargeBytes = 4 * limits::kMiB;
  // Bounds the additional memory. More busy partitions than this fill a connection together.
  static constexpr std::size_t kMaxLargePartitions = 4;

  // Returns the size of the partition's next fetch.
  std::size_t bytes(PartitionId partition) const {
    return large_.contains(partition) ? kLargeBytes : kNormalBytes;
  }
  bool is_distant(NodeId main) const { return distant_.contains(main); }
  void set_round_trip(NodeId main, std::uint64_t round_trip_ms) {
    if (round_trip_ms >= kDistantMs)
      distant_.insert(main);
    else
      distant_.erase(main);
  }
  // Records a response. It has only whole batches, so half of the requested size can be a full one.
  void received(NodeId main, PartitionId partition, std::size_t size_bytes) {
    if (size_bytes < kNormalBytes / 2 || !is_distant(main))
      large_.erase(partition);
    else if (large_.size() < kMaxLargePartitions)
      large_.insert(partition);
  }
  // Frees the slots of partitions that no longer fetch. Call it periodically.
  void expire() { large_.clear(); }

 private:
  // A nearer main is fast enough with normal fetches, which delay other partitions less.
  static constexpr std::uint64_t kDistantMs = 20;

  std::unordered_set<NodeId> distant_;  // at most one entry per node
  std::unordered_set<PartitionId> large_;
};

}  // namespace andyx::server
