// A copy of a partition on its loop: the shell around PartitionCore. As main it patches and stores
// batches, answers producers and readers, and holds the tail cache and the subscriptions' shells;
// as replica it stores what the main sends and keeps what is derived from it ready for the day that
// it becomes main. Which of them it is comes from the image; the cores under the two logs
// (messages, internal) do it, and here is what has to happen around them.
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
#include "server/broker/log/abort_index.h"
#include "server/broker/log/discard_watch.h"
#include "server/broker/log/partition_reader.h"
#include "server/broker/log/partition_transactions.h"
#include "server/broker/log/produce_queue.h"
#include "server/broker/log/producer_snapshot.h"
#include "server/broker/replica/retention.h"
#include "server/broker/replication/replicated_log.h"
#include "server/broker/replication/sole_copy.h"
#include "server/broker/replication/take_over.h"
#include "server/broker/subscription/cursor_log.h"
#include "server/broker/subscription/due_index.h"
#include "server/broker/subscription/partition_subscriptions.h"
#include "server/broker/tiering/partition_tier.h"
#include "server/core/metadata/image.h"
#include "server/core/partition/lost_messages.h"
#include "server/core/partition/partition_core.h"
#include "server/core/partition/tail_cache.h"
#include "server/core/partition/traffic_meter.h"

namespace andyx::server {

class CoreLoop;
class MirrorQueue;
class PartitionKeys;
class PartitionOutputs;

class Partition final : public std::enable_shared_from_this<Partition>,
                        private ReplicatedLog::Owner {
 public:
  // Recovers what storage holds of it; blocks on the disk where there is something (at start).
  // `replication`: of `record`; names this node among the copies.
  static Result<std::shared_ptr<Partition>> open(CoreLoop& loop,
                                                 const std::shared_ptr<const Topic>& topic,
                                                 const PartitionRecord& record,
                                                 const ReplicationRecord& replication);
  Partition(CoreLoop& loop, std::shared_ptr<const Topic> topic, const PartitionRecord& record,
            PartitionCore core);
  ~Partition();

  CoreLoop& loop() const { return loop_; }
  PartitionId id() const { return id_; }
  TopicId topic_id() const { return topic_id_; }
  std::uint32_t index() const { return index_; }
  std::string describe() const override;  // "tenant/…/topic partition 3", for messages
  const std::string& topic_name() const { return topic_name_; }  // tenant/…/topic
  const Topic& topic() const { return *topic_; }                 // as the loop's image has it
  const PartitionCore& core() const { return core_; }
  std::uint64_t stored_bytes() const;
  // Of clients, while it is main.
  TrafficMeter& traffic() { return traffic_; }

  ProduceQueue& produce_queue() { return produce_queue_; }
  MirrorQueue& mirror_queue();
  PartitionKeys& keys();
  const PartitionKeys* keys_if_used() const { return keys_.get(); }
  PartitionOutputs& outputs();  // only while it serves
  PartitionOutputs* outputs_if_used() { return outputs_.get(); }
  // Appends the batch of a client. The second function skips what PartitionKeys checks, and
  // therefore accepts a batch with conditions only if it was stored before.
  void produce(AppendRequest request, MemoryCharge memory, AppendDone done);
  void produce_unchecked(AppendRequest request, MemoryCharge memory, AppendDone done);
  PartitionTransactions& transactions() { return transactions_; }
  const AbortIndex& aborts() const { return aborts_; }
  const Retention& retention() const { return retention_; }
  PartitionTier& tier() { return tier_; }
  const PartitionTier& tier() const { return tier_; }
  Compaction& compaction() { return compaction_; }
  ProducerSnapshot& producer_snapshot() { return producer_snapshot_; }
  DiscardWatch& discards() { return discards_; }
  PartitionReader& reader() { return reader_; }
  PartitionSubscriptions& subscriptions() { return subscriptions_; }
  CursorLog& cursor_log() { return cursor_log_; }
  const CursorLog& cursor_log() const { return cursor_log_; }
  // Delayed messages. A new subscription's due cursor begins at due_index().removed_to().
  DueIndex& due_index() { return due_; }
  ReplicatedLog& replicated_log(bool internal) { return internal ? cursor_log_.log() : log_; }

  // ---- Roles.
  // The partition's record as the image has it now, and the state of its copies' nodes.
  void adopt(const ReplicationRecord& record);
  bool is_main() const { return role_ == Role::kMain; }
  // Committed messages may be read, consumers may attach. A main that takes over serves only when
  // its log end at election is committed; until then, and elsewhere, answer not_main().
  bool serving() const { return serving_; }
  // Returns whether this is an intact follower that is certain to be in sync.
  bool serves_as_follower() const;
  Error not_main() const;
  // Fails with kNotMain if a client must not wait here, because new messages can only arrive at a
  // main that this node would not learn of.
  Status check_not_isolated() const;
  bool replicated() const { return record_.replicas.size() > 1; }
  const ReplicationRecord& replication() const { return record_; }
  // How far each copy is durable, in the order of the record's; kNoOffset: not known.
  std::vector<Offset> replica_offsets() const;
  bool tick_replication();
  // The copy is taken from this node: everything of it is freed, then CoreLoop::copy_freed.
  void close_removed();
  void close_offline();  // the same for a replica whose disk has failed, but it deletes nothing
  bool removed() const { return removed_; }

  // Subscriptions come and go with their topic's record, and epochs of named producers rise.
  void apply_topic(const std::shared_ptr<const Topic>& topic);
  // Called while it asks for that (watch). `reads_left`: jobs that the read pool may still be given
  // in this second. False: not needed again for now.
  bool every_second(TimeUs now_us, std::size_t& reads_left);
  void watch();
  // The topic is gone: answers everybody, frees the space.
  void close_deleted();
  void snapshot_producers() { producer_snapshot_.request(); }
  void expire_producers(TimeUs now_us) {
    if (core_.durable_offset() != core_.end_offset()) return;
    core_.dedup().expire(now_us);
    if (core_.producers().evict_idle(now_us) > 0) producer_snapshot_.producers_expired();
  }
  void drop_cached_below(Offset offset) { cache_.drop_below(offset); }

  // Returns the time for the next batch.
  TimeUs read_clock();
  // Of the produce queue: a batch with its place in the log, to storage and to the other copies.
  void append(const PartitionCore::Produced& produced, const batch::Header& header,
              SharedBytes batch, protocol::Acks acks, std::uint64_t token);
  // Messages below `to` are gone, by retention unless somebody `asked` for it. Never back, never
  // past the stable offset.
  void advance_start(Offset to, bool asked = false);
  // Advances the start in storage. Only ProducerSnapshot::delete_below() knows when that is safe.
  bool shorten_log(Offset start);

  // ---- Damage on the disk: what is gone for good is counted, and passed.
  const LostMessages& lost_messages() const { return lost_messages_; }
  // Messages that are about to be marked as lost in the log here: counted in `puts`, once.
  void count_lost(const batch::Header& header, std::vector<storage::StatePut>& puts);
  // These batches are in the log again, or in it as lost.
  void restored(std::span<const SharedBytes> batches);
  // The batch that begins at `offset`, committed or not, from memory; empty: not there.
  SharedBytes remembered(Offset offset) override;

  // ---- Of both logs, and of the due index.
  // A deleted partition frees its space behind the last write.
  void write_begins() { ++writes_under_way_; }
  void write_ended();
  void settled() override { settle_role(); }
  void serving_begins() override { serve_if_ready(); }
  void ask_for_new_epoch(MainEpoch epoch) override;
  void pulls_failing(bool failing) override;
  void propose_internal(const SetProposal& proposal);
  // The internal log was read by a main that takes over; rows of the due index were removed up to
  // there.
  void cursors_loaded(DueKey due_removed_to);

  // Notes that a consumer was sent to this follower. If the follower goes offline, the partition
  // asks for a new epoch, because nothing else brings franz-go back within 30 minutes.
  void note_redirect(NodeId follower);

 private:
  enum class Role : std::uint8_t { kNone, kMain, kReplica };

  bool has_stranded_consumers() const;
  void settle_role();
  bool knows_this_start() const;
  bool may_lead() const;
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
  RemoteRange remote_range() const override { return tier_.remote(); }
  void follow_remote_range(const RemoteRange& of_main) override;
  void raise_start(Offset start);
  ReplicatedLog::CutWork cut_work(const CutLog& cut, ByteSpan state) override;

  CoreLoop& loop_;
  PartitionId id_;
  TopicId topic_id_;
  std::uint32_t index_;
  std::string topic_name_;
  bool internal_;  // the topic is one of the server's own
  std::shared_ptr<const Topic> topic_;
  PartitionCore core_;
  ReplicationRecord record_;
  ReplicatedLog log_;
  Role role_ = Role::kNone;
  std::shared_ptr<TakeOver> take_over_;  // before it leads
  SoleCopy sole_copy_;
  DiscardWatch discards_;
  std::vector<NodeId> redirected_to_;  // in this epoch
  bool serving_ = false;
  TailCache cache_;
  TrafficMeter traffic_;
  ProduceQueue produce_queue_;
  std::unique_ptr<MirrorQueue> mirror_queue_;
  std::unique_ptr<PartitionKeys> keys_;
  PartitionTransactions transactions_;
  AbortIndex aborts_;
  PartitionReader reader_;
  CursorLog cursor_log_;
  PartitionSubscriptions subscriptions_;
  DueIndex due_;
  Retention retention_;
  Compaction compaction_{*this, log_.marks()};
  ProducerSnapshot producer_snapshot_{*this, core_};
  PartitionTier tier_{*this};
  LostMessages lost_messages_;
  bool format_upgraded_ = false;
  bool watched_ = false;
  std::uint32_t writes_under_way_ = 0;
  bool deleted_ = false;
  bool removed_ = false;
  bool freed_ = false, offline_ = false;
  std::unique_ptr<PartitionOutputs> outputs_;
};

}  // namespace andyx::server
