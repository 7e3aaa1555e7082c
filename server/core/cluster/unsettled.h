// The partitions whose replicas are not as they should be. They are found in the differences
// between images, so that the controller does not have to look at the others. Pure; one thread.
#pragma once

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "server/core/metadata/image.h"
#include "server/core/metadata/zone_map.h"

namespace andyx::server {

inline constexpr std::size_t kNotEndangered = 4;

class Unsettled {
 public:
  // All partitions are examined in the first call, and if the choice of zones has changed.
  void update(std::shared_ptr<const Image> image);

  const Image& image() const { return *image_; }
  const ZoneMap& zones() const { return zones_; }
  const std::set<PartitionRef>& moving() const { return moving_; }
  // Returns up to `count` of those that are not moving, the most endangered first. If there are
  // more, half of the result is for the endangered ones, and all take turns in the rest.
  std::vector<PartitionRef> next_waiting(std::size_t count);

 private:
  bool update_zones();
  void examine_nodes(const Image& before);
  void examine_topic(const Topic* before, const Topic* topic);
  void examine(const Topic& topic, const PartitionRecord& partition);
  bool is_settled(const Topic& topic, const PartitionRecord& partition) const;

  std::shared_ptr<const Image> image_ = std::make_shared<const Image>();
  ZoneMap zones_;
  std::set<NodeId> leaving_;
  std::vector<NodeId> samples_;  // enough brokers of each zone for any partition
  std::map<std::string, std::uint32_t> samples_per_zone_;
  std::set<PartitionRef> moving_, waiting_;
  std::array<std::set<PartitionRef>, kNotEndangered> endangered_;  // of `waiting_`, by rank
  PartitionRef turn_;
};

// Returns 0 if the partition rejects writes for lack of replicas, a higher rank for each in-sync
// replica that it has, and kNotEndangered if it lacks none or cannot be repaired without a main.
inline std::size_t danger_rank(const Topic& topic, const PartitionRecord& partition) {
  const std::size_t in_sync = partition.in_sync.size();
  if (partition.main == 0 ||
      in_sync + partition.observers.size() >= topic.wanted_replicas(partition))
    return kNotEndangered;
  return in_sync < partition.min_in_sync ? 0 : std::min(in_sync, kNotEndangered - 1);
}

inline bool leaving(const NodeRecord& node) {
  return node.draining || (node.roles & kBrokerRole) == 0;
}

}  // namespace andyx::server
