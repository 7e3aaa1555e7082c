// What a replica and its repairs need of the loop's set of replicas.
//
// Thread: that loop.
#pragma once

#include <string>
#include <unordered_map>

#include "protocol/base/error.h"

namespace andyx::server {

class Partition;

struct Unopened {
  std::string reason;
  bool is_retried = false;  // by the loop every second, and by clients
};

class LoopReplicas {
 public:
  // Whatever this node's copy is.
  virtual Partition* find_copy(PartitionId id) = 0;
  // Copies that belong here and could not be opened, and why.
  virtual const std::unordered_map<PartitionId, Unopened>& unopened() const = 0;
  // A copy that was taken from this node has left nothing here: it may come back.
  virtual void copy_freed(PartitionId id) = 0;
  // Whom this node coordinates there is sent elsewhere.
  virtual void main_lost(TopicId topic, std::uint32_t partition, const Error& reason) = 0;
  // Counts a batch that recovery would replay, and requests producer snapshots if there are enough.
  virtual void batch_stored(std::size_t bytes) = 0;

 protected:
  ~LoopReplicas() = default;
};

}  // namespace andyx::server
