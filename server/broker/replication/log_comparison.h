// What an unconfirmed replica does after it has been elected, and before it serves as the main. It
// learns from the followers' fetches whether its two logs are complete, and carries out the verdict
// of server/core/replication/comparison.h.
//
// Thread: the partition's loop. Owned by the partition, which keeps it over several epochs, so that
// repeated elections do not prolong the wait.
#pragma once

#include <cstdint>

#include "server/broker/loop/watched_work.h"
#include "server/core/replication/comparison.h"

namespace andyx::server {

struct LoopReplication;
class ReplicatedLog;

class LogComparison {
 public:
  struct Subject {
    TopicId topic = 0;
    std::uint32_t index = 0;
    PartitionId id = 0;
  };

  LogComparison(LoopReplication& shared, Subject subject, ReplicatedLog& messages,
                ReplicatedLog& internal)
      : shared_(shared), subject_(subject), messages_(messages), internal_(internal) {}

  // Makes both logs lead as unconfirmed. `record` names this node as the main.
  void begin(const ReplicationRecord& record);
  bool is_active() const { return is_active_; }
  // Passes a new record to the logs. They stand down if it ends the epoch.
  void image_moved(const ReplicationRecord& record);
  // Returns whether the replica may serve. Call it after every change, and at every tick.
  bool is_confirmed(const ReplicationRecord& record);
  // Returns the replica that was awaited last, or 0 if the comparison has succeeded.
  NodeId awaited() const { return awaited_; }

 private:
  ComparisonVerdict judge(const ReplicationRecord& record) const;
  bool is_time_to_act(const ComparisonVerdict& verdict, std::uint64_t now_ms);
  std::uint64_t patience_ms() const;

  LoopReplication& shared_;
  Subject subject_;
  ReplicatedLog& messages_;
  ReplicatedLog& internal_;
  bool is_active_ = false;
  std::uint64_t waited_ms_ = 0, counted_to_ms_ = 0;
  ComparisonVerdict last_verdict_;
  NodeId awaited_ = 0, logged_ = 0;
  std::uint64_t acted_ms_ = 0;
  WatchedWork watched_;
};

}  // namespace andyx::server
