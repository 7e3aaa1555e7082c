// Moves partitions to consumers in whose rack they have a replica. Pure; any thread.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "server/core/group/partition_set.h"

namespace andyx::server {

using HasReplicaIn = std::function<bool(TopicPartition, std::string_view rack)>;

// Swaps partitions of the same topic between members, so the assignment stays balanced. Every swap
// gives more partitions to a local member. `racks` has each member's rack, which can be empty.
void prefer_local_partitions(std::vector<PartitionSet>& assigned,
                             const std::vector<std::string_view>& racks,
                             const HasReplicaIn& has_replica_in);

}  // namespace andyx::server
