// Finds out whether a node has applied the deletions that clients have been told about. A deletion
// is confirmed before every follower knows of it, and erasure removes only what its node knows.
#pragma once

#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "server/core/metadata/image.h"
#include "server/runtime/done.h"

namespace andyx::server {

class CoreLoop;

// The fields are those of ReplicaStartsReply in protocol/schema/cluster.fbs.
struct AppliedDeletions {
  struct Replica {
    PartitionId partition = 0;
    Offset start_offset = 0;
    bool serving = false;
    Offset internal_start = kNoOffset, outputs_end = 0;
  };
  Position version = 0;
  std::vector<Replica> replicas{};
  std::uint32_t closed_logs = 0;
};

// Collects the state of this node from all its loops. Call it on `here`, where `done` is called.
void collect_applied_deletions(CoreLoop& here, Done<AppliedDeletions> done);

// What every node must reach. Only the first report of each node and of each main counts, so that
// retention and later deletions cannot keep a node behind forever.
class RequiredDeletions {
 public:
  void add(NodeId node, const AppliedDeletions& applied);
  // Returns what a node lacks, or an empty string. `image` provides the names of partitions.
  std::string missing(const AppliedDeletions& applied, const Image& image) const;

 private:
  std::unordered_map<NodeId, Position> versions_;
  std::unordered_map<PartitionId, AppliedDeletions::Replica> mains_;
};

}  // namespace andyx::server
