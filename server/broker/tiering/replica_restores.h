// Keeps the replicas of a restored topic closed until they have their messages from the backup.
//
// Thread: its loop. Owned by BrokerLoop.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include "server/core/metadata/image.h"

namespace andyx::server {

class CoreLoop;
class LoopDisks;

class ReplicaRestores {
 public:
  ReplicaRestores(CoreLoop& loop, LoopDisks& disks) : loop_(loop), disks_(disks) {}

  // Returns true if the replica must not be opened now. The loop then tries again later.
  bool delays(const std::shared_ptr<const Topic>& topic, const PartitionRecord& record);
  // Fails with kNotMain while the replica is being restored.
  Status check_restored(PartitionId id) const;

  void list(std::vector<PartitionId>& out) const {
    for (const auto& [id, error] : running_) out.push_back(id);
  }

 private:
  void finish(TopicId topic, std::uint32_t index, PartitionId id);

  CoreLoop& loop_;
  LoopDisks& disks_;
  std::map<PartitionId, std::string> running_;  // with the latest error
  std::shared_ptr<bool> alive_ = std::make_shared<bool>();
};

}  // namespace andyx::server
