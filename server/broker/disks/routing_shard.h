// Presents the disks of a node as one shard. A partition's logs and rows go to its disk, and
// Table::kMeta to the first one. A group is atomic only within one partition, and groups for
// different disks can complete in any order, so the loops' write queues use the disks directly.
//
// The status has the sums of all disks, but the errors of the first, because only those stop the
// node. Every node has one, so that a disk can be added at any time.
#pragma once

#include <memory>

#include "server/broker/disks/disk_set.h"

namespace andyx::server {

std::unique_ptr<storage::StorageShard> make_routing_shard(std::unique_ptr<DiskSet> disks);

}  // namespace andyx::server
