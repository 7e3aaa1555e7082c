// One event loop's write queues for each disk, and its replicas whose disks have failed.
//
// Thread: that loop. A member of BrokerLoop.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "server/broker/disks/restore_queue.h"
#include "server/core/metadata/image.h"
#include "server/runtime/write_queue.h"

namespace andyx::server {

class CoreLoop;
class DiskSet;

// The replicas of a loop, as far as their disks need them.
class ReplicasOnDisks {
 public:
  virtual std::vector<PartitionRef> open_replicas() const = 0;
  virtual std::vector<PartitionId> unopened_replicas() const = 0;
  // Closes the replica without deleting anything. The result expires when nothing uses it.
  virtual std::weak_ptr<void> close_offline(PartitionId id) = 0;
  virtual void full_disks_changed() = 0;
  virtual void move_ended(PartitionId id) = 0;  // The replica may be on another disk now.

 protected:
  ~ReplicasOnDisks() = default;
};

class LoopDisks {
 public:
  struct Queues {
    Queues(CoreLoop& loop, storage::StorageShard& shard);
    WriteQueue messages, cursors;
  };

  LoopDisks(CoreLoop& loop, ReplicasOnDisks& replicas);

  Queues& of(PartitionId id) { return set_ == nullptr ? queues_[1] : routed(id); }
  WriteQueue& writes(PartitionId id) { return of(id).messages; }
  // For changes of subscriptions: answers go on while a full disk refuses messages.
  WriteQueue& cursor_writes(PartitionId id) { return of(id).cursors; }
  bool idle() const;
  void abandon();
  void after_all_writes(const std::function<void()>& done);
  // Returns the age of the oldest awaited write in those queues. One slow disk must not throttle
  // the others, so this is the lowest value among the disks that have such a write.
  std::uint64_t oldest_awaited_us(WriteQueue Queues::* queue) const;

  // Chooses the disk of a replica that is about to be opened. Fails if its disk is offline.
  Status claim(TopicId topic, const PartitionRecord& record);
  void release(PartitionId id);
  bool is_offline(PartitionId id) const { return offline_.contains(id); }
  bool is_full(PartitionId id) const;
  bool is_moving(PartitionId id) const;
  void short_tick();
  // Returns the replicas on additional disks that are full. Other replicas should lead instead.
  const std::set<PartitionId>& on_full_disks() const { return on_full_disks_; }

  // Sets new writes of the partition aside, and calls `done` when the earlier ones have ended.
  void pause(PartitionId id, const std::function<void()>& done);
  // Sends them to the partition's present disk.
  void resume(const std::function<void()>& done);

  // Closes the replica and keeps it closed. Calls `done` when nothing uses its data any longer.
  void hold_closed(PartitionId id, std::function<void()> done);
  // Lets it open again once its partition has reached that epoch.
  void open_from(const PartitionRef& ref, MainEpoch epoch);
  // Runs `retry` soon, for a read that a stalled disk has rejected with kOverloaded.
  void retry_read(net::Task retry) { retries_.push_back(std::move(retry)); }

 private:
  struct OfflineReplica {
    TopicId topic = 0;
    std::uint32_t index = 0;
    MainEpoch closed_in = 0;  // the mains of later epochs have never heard from it
    bool is_busy = false;
    bool was_last = false;  // at some time, no other online replica had all its messages
    bool is_loss_noted = false;
  };
  // A replica that was open when its disk failed. If it catches up elsewhere without any change of
  // the main, then nothing was lost, and the copy on that disk is no longer needed.
  struct Loss {
    PartitionRef ref;
    std::size_t disk = 0;
    MainEpoch epoch = 0;  // in which the partition continued without it; 0: not yet
  };
  struct Closing {
    std::weak_ptr<void> replica;
    std::function<void()> done;
  };

  Queues& routed(PartitionId id);
  void find_affected_replicas();
  Queues& on_disk(std::size_t disk);
  void reopen_unopened();
  void restore_replicas();
  bool is_counted_on(const PartitionRecord& record, const OfflineReplica& replica) const;
  bool is_safe_elsewhere(const PartitionRecord& record) const;
  bool has_ended(Loss& loss);
  void note_loss(PartitionId id, TopicId topic);
  std::function<void(const Status&)> then_reopen(PartitionId id);

  CoreLoop& loop_;
  ReplicasOnDisks& replicas_;
  DiskSet* const set_;         // null only in tests
  std::deque<Queues> queues_;  // the first is for the paused partition, and the others are by disk
  std::size_t known_disks_ = 1;
  PartitionId paused_ = 0;
  std::uint64_t seen_changes_ = 0, restore_at_ms_ = 0;
  std::map<PartitionId, OfflineReplica> offline_;
  RestoreQueue restores_;
  std::map<PartitionId, Loss> losses_;
  std::map<PartitionId, MainEpoch> held_until_;
  std::vector<Closing> closing_;
  std::vector<net::Task> retries_;  // at most one for each read in flight
  std::set<PartitionId> on_full_disks_;
};

// Lets the threads that move replicas find the disks of a loop.
using DisksOfLoop = LoopDisks& (*)(CoreLoop&);

}  // namespace andyx::server
