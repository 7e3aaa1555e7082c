#include "server/core/group/rack_assignment.h"

#include <algorithm>
#include <map>
#include <utility>

namespace andyx::server {
namespace {

constexpr std::size_t kMaxAssignedRacks = 8;  // bounds the number of buckets

// The assigned partitions of a topic, by the rack of their member and the racks of their replicas.
// Each rack is a bit.
using RackBuckets = std::map<std::pair<unsigned, unsigned>, std::vector<PartitionKey*>>;

void swap_between_racks(RackBuckets& buckets) {
  for (auto& [ours, remote] : buckets) {
    if ((ours.first & ours.second) != 0) continue;
    for (auto& [theirs, others] : buckets) {
      const bool harms_other =
          (theirs.first & theirs.second) != 0 && (ours.first & theirs.second) == 0;
      if ((theirs.first & ours.second) == 0 || harms_other) continue;
      for (; !remote.empty() && !others.empty(); remote.pop_back(), others.pop_back()) {
        std::swap(*remote.back(), *others.back());
        buckets[{ours.first, theirs.second}].push_back(remote.back());
        buckets[{theirs.first, ours.second}].push_back(others.back());
      }
    }
  }
}

}  // namespace

void prefer_local_partitions(std::vector<PartitionSet>& assigned,
                             const std::vector<std::string_view>& racks,
                             const HasReplicaIn& has_replica_in) {
  std::map<std::string_view, unsigned> bits;
  for (const std::string_view rack : racks) {
    if (bits.size() < kMaxAssignedRacks) bits.try_emplace(rack, 1U << bits.size());
  }
  if (bits.size() < 2) return;
  std::map<TopicId, RackBuckets> topics;
  for (std::size_t member = 0; member < assigned.size(); ++member) {
    const auto own = bits.find(racks[member]);
    if (own == bits.end()) continue;
    for (PartitionKey& key : assigned[member]) {
      unsigned replicas = 0;
      for (const auto& [rack, bit] : bits)
        replicas |= !rack.empty() && has_replica_in(partition_of(key), rack) ? bit : 0;
      topics[partition_of(key).topic][{own->second, replicas}].push_back(&key);
    }
  }
  // A swap can fill a bucket that the round has passed.
  for (auto& [topic, buckets] : topics) {
    for (std::size_t round = 0; round < bits.size(); ++round) swap_between_racks(buckets);
  }
  for (PartitionSet& partitions : assigned) make_set(partitions);
}

}  // namespace andyx::server
