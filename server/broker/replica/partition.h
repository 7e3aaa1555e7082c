// A replica of a partition on its loop. It adds the remaining features to the log and the
// subscriptions of its base classes, and passes each event to those that it concerns. As the main,
// it patches and stores batches. As a follower, it stores what the main sends, and keeps the
// derived state ready for an election. The image decides the role, and the cores under the two logs
// (messages, internal) carry it out.
//
// Thread: its loop. Life: shared, because writes and reads under way keep it; closed when its topic
// is deleted, or the copy is taken from this node.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "server/broker/compaction/compaction.h"
#include "server/broker/replica/loop_replicas.h"
#include "server/broker/replica/retention.h"
#include "server/broker/replication/log_comparison.h"
#include "server/broker/replication/sole_copy.h"
#include "server/broker/replication/take_over.h"
#include "server/broker/subscription/subscribed_log.h"
#include "server/broker/tiering/partition_tier.h"
#include "server/core/partition/dedup_memory.h"

namespace andyx::server {

class MirrorQueue;
class PartitionKeys;

class Partition final : public SubscribedLog, private CompactionLimits {
 public:
  // Recovers what storage holds of it; blocks on the disk where there is something (at start).
  // `replication`: of `record`; names this node among the copies.
  static Result<std::shared_ptr<Partition>> open(LoopReplicas& owner, LoopSubscriptions& shared,
                                                 const std::shared_ptr<const Topic>& topic,
                                                 const PartitionRecord& record,
                                                 const ReplicationRecord& replication);
  Partition(LoopReplicas& owner, LoopSubscriptions& shared, std::shared_ptr<const Topic> topic,
            const PartitionRecord& record, PartitionCore core);
  ~Partition();

  std::shared_ptr<Partition> self() { return {shared_from_this(), this}; }

  MirrorQueue& mirror_queue();
  bool has_mirror_queue() const { return mirror_queue_ != nullptr; }
  PartitionKeys& keys();
  const PartitionKeys* keys_if_used() const { return keys_.get(); }
  // Appends the batch of a client.
  void produce(AppendRequest request, MemoryCharge memory, AppendDone done);
  const Retention& retention() const { return retention_; }
  PartitionTier& tier() { return tier_; }
  const PartitionTier& tier() const { return tier_; }
  Compaction& compaction() { return compaction_; }

  // ---- Roles.
  // The partition's record as the image has it now, and the state of its copies' nodes.
  void adopt(const ReplicationRecord& record);
  // How far each copy is durable, in the order of the record's; kNoOffset: not known.
  std::vector<Offset> replica_offsets() const;
  bool tick_replication();
  // Returns whether the disk is known not to be outdated; see DiskTrust.
  bool is_confirmed() const {
    return !log_.copy().is_unconfirmed && !cursor_log_.log().copy().is_unconfirmed;
  }
  // The copy is taken from this node: everything of it is freed, then LoopReplicas::copy_freed.
  void close_removed();
  void close_offline();  // the same for a replica whose disk has failed, but it deletes nothing

  // Subscriptions come and go with their topic's record, and epochs of named producers rise.
  void apply_topic(const std::shared_ptr<const Topic>& topic);
  // Called while it asks for that (watch). `reads_left`: jobs that the read pool may still be given
  // in this second. False: not needed again for now.
  bool every_second(TimeUs now_us, std::size_t& reads_left);
  // The topic is gone: answers everybody, frees the space.
  void close_deleted();
  void snapshot_producers() { producer_snapshot_.request(); }
  // Makes the deduplication window fit into its share of the memory, and reports early evictions.
  void limit_message_ids();
  void expire_producers(TimeUs now_us) {
    if (core_.durable_offset() != core_.end_offset()) return;
    core_.dedup().expire(now_us);
    if (core_.producers().evict_idle(now_us) > 0) producer_snapshot_.producers_expired();
  }

  void append(const PartitionCore::Produced& produced, const batch::Header& header,
              SharedBytes batch, protocol::Acks acks, std::uint64_t token,
              Awaited awaited) override;
  void advance_start(Offset to, bool asked = false) override;
  bool shorten_log(Offset start) override;
  void write_ended() override;
  bool is_key_index_behind() const override;
  bool is_loss_accepted() const override;

  // ---- Damage on the disk: what is gone for good is counted, and passed.
  // Messages that are about to be marked as lost in the log here: counted in `puts`, once.
  void count_lost(const batch::Header& header, std::vector<storage::StatePut>& puts);
  // These batches are in the log again, or in it as lost.
  void restored(std::span<const SharedBytes> batches);

  // ---- Of both logs, and of the due index.
  void settled() override { settle_role(); }
  void serving_begins() override { serve_if_ready(); }
  void ask_for_new_epoch(MainEpoch epoch) override;
  void discarded(const RecordsDiscarded& records) override { discards().was_outdated(records); }
  void pulls_failing(bool failing) override;
  void propose_internal(const SetProposal& proposal) override;
  void cursors_loaded(DueKey due_removed_to) override;

  // Notes that a consumer was sent to this follower. If the follower goes offline, the partition
  // asks for a new epoch, because nothing else brings franz-go back within 30 minutes.
  void note_redirect(NodeId follower);

 private:
  bool has_stranded_consumers() const;
  NodeId joining_replica() const { return topic_->partitions()[index_].joining; }
  bool check_move();
  void settle_role();
  bool knows_this_start() const;
  bool may_lead() const;
  bool is_comparing() const { return comparison_ && comparison_->is_active(); }
  bool has_compared();
  bool taken_over();
  std::vector<NodeId> who_may_hold_more() const;
  void become_main();
  void serve_if_ready();
  void step_down();
  ReplicationRecord internal_record() const;
  void consider_growth();
  void send_proposal(const SetProposal& proposal);
  void close(const Error& gone);
  void fail_everybody(const Error& waiters, const Error& others);
  std::vector<storage::StatePut> row_deletions() const;
  void free_space();
  void free_copy();

  // A batch on its way to storage.
  struct Writing {
    Offset from = 0, to = 0;
    TimeUs append_time_us = 0;
    std::size_t size_bytes = 0;
    std::vector<DueKey> due;
    std::optional<AbortRow> aborted{};
  };
  void write(const batch::Header& header, SharedBytes batch, std::vector<storage::StatePut> puts,
             Awaited awaited);
  void written(const Writing& batch, ErrorCode error);

  // ReplicatedLog::Owner.
  std::shared_ptr<void> keep() override { return shared_from_this(); }
  void committed_moved(Offset committed) override;
  void answer(std::uint64_t token, ErrorCode error) override;
  void propose(const SetProposal& proposal) override;
  std::vector<std::uint8_t> state_below(Offset start) override;
  void store(const batch::Header& header, SharedBytes batch, std::vector<storage::StatePut> puts,
             Awaited awaited) override;
  void start_moved(Offset start) override;
  RemoteRange remote_range() const override { return remote_; }
  void follow_remote_range(const RemoteRange& of_main) override;
  void raise_start(Offset start);
  std::optional<ReplicatedLog::CutWork> cut_work(const CutLog& cut, ByteSpan state,
                                                 const RemoteRange& remote) override;

  // CompactionLimits.
  Offset backup_limit() const override { return tier_.compaction_limit(); }
  Offset indexed_offset() override;
  std::optional<std::string> key_index_failure() const override;

  LoopReplicas& owner_;
  std::shared_ptr<TakeOver> take_over_;        // before it leads
  std::unique_ptr<LogComparison> comparison_;  // takes the place of that if it is unconfirmed
  SoleCopy sole_copy_{loop_logs_.replication, id_};
  bool has_led_alone_ = false;         // with metadata from before this start
  std::vector<NodeId> redirected_to_;  // in this epoch
  std::unique_ptr<MirrorQueue> mirror_queue_;
  std::unique_ptr<PartitionKeys> keys_;
  Retention retention_{loop_, *this, core_.end_offset()};
  Compaction compaction_{*this, *this, log_.marks()};
  PartitionTier tier_{*this, remote_};
  DedupMemory::Share dedup_share_;
  WatchedWork watched_move_;
  NodeId moving_to_ = 0;
  Offset least_move_lag_ = kNoOffset;
  bool freed_ = false, offline_ = false;
};

}  // namespace andyx::server
