// Describes a node's disks to operators, whether it has one or several. Any thread.
#pragma once

#include <string>
#include <vector>

#include "server/base/storage_trouble.h"
#include "server/broker/disks/disk_set.h"
#include "server/core/cluster/problem.h"

namespace andyx::server {

struct Image;
struct Node;
struct PartitionRecord;

// A replica or a kept copy of a partition on one disk.
struct StoredPartition {
  std::string topic{};
  std::uint32_t partition = 0;
  std::string directory{};
  Offset start = kNoOffset, end = kNoOffset;  // kNoOffset: the disk cannot be read
  std::string note{};

  std::string name() const;
  std::string offsets() const;
};

struct DiskReport : DiskState {
  std::string path{};
  StorageTrouble trouble{};
  bool is_draining = false;
  DiskIndex index = 0;

  // Returns a condition that only slows the disk down. It is empty while there is `trouble`.
  StorageTrouble warning() const;
};

std::vector<DiskReport> report_disks(const Node& node);

// Returns the troubles of the additional disks, the warnings of all disks, the progress of drains
// and the kept copies.
Problems disk_problems(const Node& node);

// Returns the topic of each partition that this node should lead, but has on an offline disk.
std::vector<std::string> unavailable_partitions(const Node& node);

// Returns why an additional disk keeps replicas from working, or an empty string.
std::string why_replicas_are_offline(const Node& node);

// Returns the replicas on an offline disk. Those that giving it up would lose come first.
std::vector<StoredPartition> replicas_to_give_up(const Node& node, DiskIndex disk);

// Returns whether an online node other than `self` is known to have all committed messages.
bool has_other_complete_replica(const Image& image, const PartitionRecord& record, NodeId self);

// Returns "TOPIC partition N" for a replica of this node.
std::string partition_name_on(const Node& node, PartitionId id);

}  // namespace andyx::server
