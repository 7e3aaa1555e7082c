#include "server/broker/disks/loop_disks.h"

#include <algorithm>
#include <cassert>
#include <limits>

#include "protocol/base/try.h"
#include "server/broker/disks/disk_reports.h"
#include "server/broker/disks/disk_set.h"
#include "server/broker/disks/isolated_shard.h"
#include "server/broker/loop/core_loop.h"
#include "server/broker/memory/memory_governor.h"
#include "server/metadata/controller.h"

namespace andyx::server {
namespace {

constexpr std::size_t kCursorShare =
    4;  // cursors can have this fraction of the messages' bytes in flight

// Unlike has_other_complete_replica(), this also counts the replicas that are offline.
bool is_only_complete_replica(const PartitionRecord& record, NodeId node) {
  return record.in_sync.size() + record.eligible.size() == 1 &&
         (holds(record.in_sync, node) || holds(record.eligible, node));
}

// Returns a function that calls `done` when it has been called `count` times.
std::function<void()> after_calls(std::size_t count, const std::function<void()>& done) {
  return [left = std::make_shared<std::size_t>(count), done] {
    if (--*left == 0) done();
  };
}

}  // namespace

LoopDisks::Queues::Queues(CoreLoop& loop, storage::StorageShard& shard)
    : messages(loop.net_loop(), shard, limits::kStorageQueueBytes / loop.node().config.cores),
      cursors(loop.net_loop(), shard,
              limits::kStorageQueueBytes / kCursorShare / loop.node().config.cores, true) {
  messages.busy_poll(loop.node().config.busy_poll_us);
  for (WriteQueue* queue : {&messages, &cursors})
    queue->watch_ages([&loop](std::uint64_t age_us, std::uint64_t unpaced_us) {
      loop.node().pace.wrote(unpaced_us);
      loop.node().governor->wrote(age_us);
      loop.counters().written.add(age_us);
    });
}

LoopDisks::LoopDisks(CoreLoop& loop, ReplicasOnDisks& replicas)
    : loop_(loop), replicas_(replicas), set_(loop.node().disks) {
  queues_.emplace_back(loop, *loop.node().shard);
  queues_.emplace_back(loop, set_ == nullptr ? *loop.node().shard : *set_->disks().front().shard);
}

LoopDisks::Queues& LoopDisks::on_disk(std::size_t disk) {
  // No replica is opened on a missing disk, so its queues stay unused.
  while (queues_.size() <= disk + 1) {
    const NodeDisk& next = set_->disks()[queues_.size() - 1];
    queues_.emplace_back(loop_, next.shard ? *next.shard : *loop_.node().shard);
  }
  return queues_[disk + 1];
}

LoopDisks::Queues& LoopDisks::routed(PartitionId id) {
  return id != 0 && id == paused_ ? queues_.front() : on_disk(set_->disk_of(id));
}

bool LoopDisks::idle() const {
  return std::ranges::all_of(
      queues_, [](const Queues& each) { return each.messages.idle() && each.cursors.idle(); });
}

void LoopDisks::abandon() {
  retries_.clear();
  for (Queues& each : queues_) {
    each.messages.abandon();
    each.cursors.abandon();
  }
}

void LoopDisks::after_all_writes(const std::function<void()>& done) {
  const auto one_done = after_calls(2 * queues_.size(), done);
  for (Queues& each : queues_) {
    each.messages.after_writes(nullptr, one_done);
    each.cursors.after_writes(nullptr, one_done);
  }
}

std::uint64_t LoopDisks::oldest_awaited_us(WriteQueue Queues::* queue) const {
  std::uint64_t lowest_us = 0;
  for (const Queues& each : queues_) {
    const std::uint64_t age_us = (each.*queue).oldest_awaited_us();
    if (age_us != 0 && (lowest_us == 0 || age_us < lowest_us)) lowest_us = age_us;
  }
  return lowest_us;
}

Status LoopDisks::claim(TopicId topic, const PartitionRecord& record) {
  if (set_ == nullptr) return {};
  const PartitionId id = record.partition_id;
  const auto held = std::make_shared<Queues*>();
  // After an error, --data-dir has failed. The queues then stay held until the node restarts.
  const auto on_stored = [this, held](ErrorCode error) {
    if (error != ErrorCode::kOk) return;
    loop_.net_loop().post([held] {
      (*held)->messages.release();
      (*held)->cursors.release();
    });
  };
  if (set_->claim(id, on_stored)) {
    *held = &of(id);
    (*held)->messages.hold();
    (*held)->cursors.hold();
  }
  if (const auto hold = held_until_.find(id); hold != held_until_.end()) {
    if (record.main_epoch < hold->second)
      return fail(ErrorCode::kOverloaded, "it is being replaced with a kept copy");
    held_until_.erase(hold);
  }
  // A main needs a new epoch, because its followers can have batches that its disk has lost.
  const auto waiting = offline_.find(id);
  if (waiting != offline_.end() && (record.main != loop_.node().config.node_id ||
                                    record.main_epoch != waiting->second.closed_in))
    set_->rejoin_disk(id);
  const auto shard = set_->access(id, DiskSet::Intent::kRead);
  if (shard)
    offline_.erase(id);
  else
    offline_.try_emplace(id, OfflineReplica{topic, record.index, record.main_epoch});
  ANDYX_TRY(shard);
  return {};
}

void LoopDisks::release(PartitionId id) {
  if (set_ == nullptr) return;
  set_->release(id);
  offline_.erase(id);
}

bool LoopDisks::is_full(PartitionId id) const {
  const auto& shard = set_ == nullptr ? loop_.node().shard : set_->disks()[set_->disk_of(id)].shard;
  return shard->status().error == ErrorCode::kDiskFull;
}

bool LoopDisks::is_moving(PartitionId id) const { return set_ != nullptr && set_->moving() == id; }

void LoopDisks::short_tick() {
  constexpr std::uint64_t kRestoreIntervalMs = 200;
  for (net::Task& retry : std::exchange(retries_, {})) retry();
  if (set_ == nullptr || set_->is_single() || loop_.draining()) return;
  std::erase_if(closing_, [](const Closing& closing) {
    if (!closing.replica.expired()) return false;
    closing.done();
    return true;
  });
  const bool is_due = loop_.net_loop().now_ms() >= restore_at_ms_;
  const std::uint64_t changes = set_->error_changes();
  const bool has_changed = std::exchange(seen_changes_, changes) != changes;
  if (has_changed) {
    restores_.retry_now();
    reopen_unopened();
  }
  if (has_changed || (is_due && !on_full_disks_.empty())) find_affected_replicas();
  // The start waits for a slow disk, but a loop that serves other replicas must not.
  for (; loop_.image().position > 0 && known_disks_ < set_->disks().size(); ++known_disks_) {
    if (IsolatedShard* const shard = set_->disks()[known_disks_].isolated)
      shard->threads().never_stall(net::current_thread());
  }
  if (!is_due) return;
  restore_at_ms_ = loop_.net_loop().now_ms() + kRestoreIntervalMs;
  // An image from before this start cannot show that a replica has left the in-sync set.
  const auto self = loop_.image().find_node(loop_.node().config.node_id);
  if (!self || self->incarnation != loop_.node().incarnation) return;
  for (auto at = losses_.begin(); at != losses_.end();)
    at = has_ended(at->second) ? losses_.erase(at) : std::next(at);
  restore_replicas();
}

// Opening a replica fails if its disk stalls or fails at that moment.
void LoopDisks::reopen_unopened() {
  std::vector<PartitionRef> refs;
  for (const PartitionId id : replicas_.unopened_replicas()) {
    const PartitionRef* const ref =
        loop_.image().loads.replicas_of(loop_.node().config.node_id).find(id);
    if (ref != nullptr && !offline_.contains(id) && set_->disk_of(id) != 0) refs.push_back(*ref);
  }
  std::ranges::sort(refs);
  for (const PartitionRef& ref : refs) loop_.reopen(ref.topic, ref.index);
}

void LoopDisks::find_affected_replicas() {
  on_full_disks_.clear();
  for (const PartitionRef& ref : replicas_.open_replicas()) {
    const PartitionId id = ref.id;
    const DiskIndex disk = set_->disk_of(id);
    if (disk == 0) continue;
    const ErrorCode error = set_->error_of(id);
    if (error == ErrorCode::kDiskFull) on_full_disks_.insert(id);
    // A paused replica may be about to switch to a healthy disk.
    if (error != ErrorCode::kStorageFailed || id == paused_) continue;
    losses_[id] = {ref, disk};
    replicas_.close_offline(id);
  }
  replicas_.full_disks_changed();
}

bool LoopDisks::is_safe_elsewhere(const PartitionRecord& record) const {
  return has_other_complete_replica(loop_.image(), record, loop_.node().config.node_id);
}

bool LoopDisks::is_counted_on(const PartitionRecord& record, const OfflineReplica& replica) const {
  const NodeId self = loop_.node().config.node_id;
  return (record.main != 0 && record.main_epoch == replica.closed_in) ||
         holds(record.in_sync, self) || holds(record.eligible, self);
}

bool LoopDisks::has_ended(Loss& loss) {
  const NodeId self = loop_.node().config.node_id;
  const PartitionId id = loss.ref.id;
  const PartitionRecord* const record =
      loop_.image().find_partition(loss.ref.topic, loss.ref.index);
  if (record == nullptr || !is_safe_elsewhere(*record)) return true;
  const bool is_assigned = holds(record->replicas, self);
  if (loss.epoch == 0) {
    const auto replica = offline_.find(id);
    if (replica != offline_.end() && !is_counted_on(*record, replica->second))
      loss.epoch = record->main_epoch;
    // It was removed, or its disk has returned.
    return replica == offline_.end() && (!is_assigned || set_->disk_of(id) != loss.disk);
  }
  if (record->main_epoch != loss.epoch) return true;
  if (is_assigned && !holds(record->in_sync, self) && !holds(record->observers, self)) return false;
  if (is_assigned && offline_.contains(id)) return false;
  if (!is_assigned || set_->disks()[set_->disk_of(id)].number != set_->disks()[loss.disk].number)
    set_->set_mark({id, loss.disk}, CopyMark::kSuperseded);
  return true;
}

std::function<void(const Status&)> LoopDisks::then_reopen(PartitionId id) {
  return [this, id](const Status& status) {
    loop_.net_loop().post([this, id, has_failed = !status] {
      const auto found = offline_.find(id);
      if (found == offline_.end()) return;
      found->second.is_busy = false;
      if (has_failed) restores_.failed(id, loop_.net_loop().now_ms());
      loop_.reopen(found->second.topic, found->second.index);
    });
  };
}

// The record comes before the loss, so that no crash can leave a loss without it.
void LoopDisks::note_loss(PartitionId id, TopicId topic) {
  loop_.node().controller->propose(
      NoteGivenUpCommand{topic}, [this, id, reopen = then_reopen(id)](const Status& status) {
        loop_.net_loop().post([this, id, is_noted = status.has_value()] {
          if (const auto found = offline_.find(id); found != offline_.end())
            found->second.is_loss_noted = is_noted;
        });
        reopen(status);
      });
}

// A replica starts again empty, but only once the metadata says that nothing depends on it.
void LoopDisks::restore_replicas() {
  const Image& image = loop_.image();
  const NodeId self = loop_.node().config.node_id;
  const std::uint64_t now_ms = loop_.net_loop().now_ms();
  restores_.update(now_ms, [&](PartitionId id) -> std::optional<Offset> {
    const PartitionRef* const ref = image.loads.replicas_of(self).find(id);
    if (ref == nullptr) return std::nullopt;
    if (offline_.contains(id))
      return offline_.at(id).is_busy ? std::optional<Offset>(0) : std::nullopt;
    const PartitionRecord& record = image.partition(*ref);
    if (holds(record.in_sync, self) || holds(record.observers, self)) return std::nullopt;
    return loop_.node().shard->log_state(data_log(id)).value_or(storage::LogState{}).end_offset;
  });
  if (offline_.empty()) return restores_.retry_now();
  const std::vector<DiskState> states = set_->states();
  std::vector<RestoreQueue::Candidate> candidates;
  for (auto& entry : offline_) {
    const PartitionId id = entry.first;
    OfflineReplica& replica = entry.second;
    if (replica.is_busy || held_until_.contains(id) || !restores_.is_due(id, now_ms)) continue;
    const PartitionRecord& record = *image.find_partition(replica.topic, replica.index);
    const bool leads_in_same_epoch = record.main == self && record.main_epoch == replica.closed_in;
    // Otherwise, it could write other messages at the same offsets in the same epoch.
    const auto raise_epoch = [&] {
      loop_.node().controller->propose(ElectMainCommand{.topic_id = replica.topic,
                                                        .partition = replica.index,
                                                        .node = self,
                                                        .main_epoch = record.main_epoch},
                                       then_reopen(id));
    };
    if (set_->has_disk_returned(id)) {
      replica.is_busy = true;
      if (leads_in_same_epoch)
        raise_epoch();
      else
        then_reopen(id)({});
      continue;
    }
    const auto is_online = [&](NodeId node) {
      return node != self && image.find_node(node)->alive;
    };
    const bool accepts_loss = states[set_->disk_of(id)].is_given_up ||
                              (image.find_topic(replica.topic)->effective.unclean_election &&
                               std::ranges::any_of(record.replicas, is_online));
    if (!is_safe_elsewhere(record)) {
      replica.was_last = true;
      if (!accepts_loss) continue;
    }
    if (!replica.is_loss_noted && is_only_complete_replica(record, self)) {
      replica.is_busy = true;
      note_loss(id, replica.topic);
    } else if (is_counted_on(record, replica) && record.replicas.size() > 1) {
      replica.is_busy = true;
      loop_.node().controller->propose(
          LoseReplicaCommand{replica.topic, replica.index, self, record.main_epoch, accepts_loss},
          then_reopen(id));
    } else if (leads_in_same_epoch) {
      replica.is_busy = true;
      raise_epoch();
    } else {
      candidates.push_back({id, record.in_sync.size(), record.min_in_sync});
    }
  }
  for (const PartitionId id : restores_.admit(std::move(candidates), now_ms)) {
    OfflineReplica& replica = offline_.at(id);
    replica.is_busy = loop_.node().read_pool->submit_background(
        [this, id, mark = replica.was_last ? CopyMark::kKept : CopyMark::kNone,
         done = then_reopen(id)] { done(set_->relocate(id, mark)); });
  }
}

void LoopDisks::pause(PartitionId id, const std::function<void()>& done) {
  assert(paused_ == 0);
  Queues &before = of(id), &aside = queues_.front();
  paused_ = id;
  const auto one_done = after_calls(2, done);
  for (const auto queue : {&Queues::messages, &Queues::cursors}) {
    (aside.*queue).hold();
    (before.*queue).after_writes(&(aside.*queue), one_done);
  }
}

void LoopDisks::resume(const std::function<void()>& done) {
  replicas_.move_ended(paused_);
  const DiskIndex disk = set_->disk_of(std::exchange(paused_, 0));
  const auto one_done = after_calls(2, done);
  for (const auto queue : {&Queues::messages, &Queues::cursors}) {
    WriteQueue &aside = queues_.front().*queue, &next = on_disk(disk).*queue;
    next.hold();
    aside.redirect(*set_->disks()[disk].shard);
    aside.after_writes(&next, [&next, one_done] {
      next.release();
      one_done();
    });
    aside.release();
  }
  if (set_->states()[disk].is_offline()) find_affected_replicas();
}

void LoopDisks::hold_closed(PartitionId id, std::function<void()> done) {
  assert(id != paused_);
  held_until_[id] = std::numeric_limits<MainEpoch>::max();
  losses_.erase(id);
  const std::weak_ptr<void> replica = replicas_.close_offline(id);
  if (replica.expired()) return done();
  closing_.push_back({replica, std::move(done)});
}

void LoopDisks::open_from(const PartitionRef& ref, MainEpoch epoch) {
  assert(held_until_.contains(ref.id));
  held_until_[ref.id] = epoch;
  loop_.reopen(ref.topic, ref.index);
}

}  // namespace andyx::server
