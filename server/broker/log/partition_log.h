// The log of one replica, with its producers and its readers. Features build on this class.
// Partition derives from it, adds them, and changes the role.
//
// Thread: its loop. Life: shared, because writes and reads under way keep it.
#pragma once

#include <memory>
#include <string>
#include <unordered_set>

#include "protocol/batch/runs.h"
#include "server/broker/log/abort_index.h"
#include "server/broker/log/discard_watch.h"
#include "server/broker/log/log_location.h"
#include "server/broker/log/main_proofs.h"
#include "server/broker/log/partition_reader.h"
#include "server/broker/log/partition_transactions.h"
#include "server/broker/log/produce_queue.h"
#include "server/broker/log/producer_snapshot.h"
#include "server/broker/replication/replicated_log.h"
#include "server/core/partition/lost_messages.h"
#include "server/core/partition/partition_core.h"
#include "server/core/partition/traffic_meter.h"

namespace andyx::server {

class MisplacedKeys;

// The append times at which groups stand, so that a group that does not move causes no reads. Each
// loop has one, which is cleared when it is full.
using AppendTimes = std::map<std::tuple<PartitionId, MainEpoch, Offset>, TimeUs>;
// The first offsets from the times at which groups were assigned a partition, with the same bound.
using OwedOffsets = std::map<std::tuple<PartitionId, MainEpoch, TimeUs>, Offset>;

// What the logs of one loop share.
struct LoopLogs {
  LoopReplication& replication;
  MainProofs main_proofs{replication.loop};
  std::unordered_set<PartitionId> parked{};  // have reads that wait; for the next short tick
  std::vector<PartitionId> watched{};        // see PartitionLog::watch()
  int hidden_scans = 0;                      // reads in progress for visible_lag.h
  AppendTimes append_times{};
  OwedOffsets owed_offsets{};
  // Each search for one of them holds a copy, so that their number can be limited.
  std::shared_ptr<void> owed_searches = std::make_shared<char>();
  std::map<TopicId, std::weak_ptr<MisplacedKeys>> misplaced_keys{};  // of the indexed topics
};

class PartitionLog : public std::enable_shared_from_this<PartitionLog>,
                     protected ReplicatedLog::Owner {
 public:
  CoreLoop& loop() const { return loop_; }
  LoopLogs& loop_logs() const { return loop_logs_; }
  LoopDisks& disks() const { return loop_logs_.replication.disks; }
  Repairs& repairs() const { return loop_logs_.replication.repairs; }
  MainProofs& main_proofs() const { return loop_logs_.main_proofs; }
  WriteQueue& writes() const { return disks().writes(id_); }
  WriteQueue& cursor_writes() const { return disks().cursor_writes(id_); }

  PartitionId id() const { return id_; }
  TopicId topic_id() const { return topic_id_; }
  std::uint32_t index() const { return index_; }
  std::string describe() const final;  // "tenant/…/topic partition 3", for messages
  const std::string& topic_name() const { return topic_name_; }  // tenant/…/topic
  const Topic& topic() const { return *topic_; }                 // as the loop's image has it
  const PartitionCore& core() const { return core_; }
  std::uint64_t stored_bytes() const;
  // Return the history (key_history.h) of a message. The second returns 0 if the topic has no key
  // index, or if this replica has not kept the epoch.
  std::uint64_t history_in(MainEpoch epoch) const;
  std::uint64_t history_at(Offset offset) const;
  // Of clients, while it is main.
  TrafficMeter& traffic() { return traffic_; }

  ProduceQueue& produce_queue() { return produce_queue_; }
  PartitionTransactions& transactions() { return transactions_; }
  const AbortIndex& aborts() const { return aborts_; }
  ProducerSnapshot& producer_snapshot() { return producer_snapshot_; }
  DiscardWatch& discards() { return discards_; }
  PartitionReader& reader() { return reader_; }
  // Starts to load the fields that a fetch examines into the CPU's cache.
  void prefetch_for_fetch() const;
  const LostMessages& lost_messages() const { return lost_messages_; }
  const LogLocation& location() const { return location_; }
  ReplicatedLog& messages() { return log_; }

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
  bool removed() const { return removed_; }
  // Returns false while the replica is being opened, and after it was deleted or removed.
  bool is_open() const { return is_opened_ && !deleted_ && !removed_; }

  // Skips what PartitionKeys checks, and therefore accepts a batch with conditions only if it was
  // stored before.
  void produce_unchecked(AppendRequest request, MemoryCharge memory, AppendDone done);
  // Returns the time for the next batch.
  TimeUs read_clock();
  void drop_cached_below(Offset offset) { cache_.drop_below(offset); }
  // The batch that begins at `offset`, committed or not, from memory; empty: not there.
  SharedBytes remembered(Offset offset) override;
  // Requests calls of Partition::every_second(), until that needs no more.
  void watch();
  // A deleted partition frees its space behind the last write.
  void write_begins() { ++writes_under_way_; }

  // ---- These involve the features, so the layers above implement them.
  // Of the produce queue: a batch with its place in the log, to storage and to the other copies.
  virtual void append(const PartitionCore::Produced& produced, const batch::Header& header,
                      SharedBytes batch, protocol::Acks acks, std::uint64_t token,
                      Awaited awaited) = 0;
  // Messages below `to` are gone, by retention unless somebody `asked` for it. Never back, never
  // past the stable offset.
  virtual void advance_start(Offset to, bool asked = false) = 0;
  // Advances the start in storage. Only ProducerSnapshot::delete_below() knows when that is safe.
  virtual bool shorten_log(Offset start) = 0;
  virtual void write_ended() = 0;
  // Commits a record on the in-sync set, which proves that no other node was the main until now.
  virtual void prove_by_record(StatusDone done) = 0;
  virtual bool is_mirrored() const = 0;
  virtual bool is_key_index_behind() const = 0;
  virtual bool is_loss_accepted() const = 0;  // of lost_messages(), by an operator

 protected:
  enum class Role : std::uint8_t { kNone, kMain, kReplica };

  PartitionLog(LoopLogs& shared, std::shared_ptr<const Topic> topic, const PartitionRecord& record,
               PartitionCore core);
  ~PartitionLog() = default;

  LoopLogs& loop_logs_;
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
  DiscardWatch discards_;
  bool serving_ = false;
  TailCache cache_;
  TrafficMeter traffic_;
  ProduceQueue produce_queue_;
  PartitionTransactions transactions_;
  AbortIndex aborts_;
  PartitionReader reader_;
  ProducerSnapshot producer_snapshot_{*this, core_};
  LostMessages lost_messages_;
  bool watched_ = false;
  std::uint32_t writes_under_way_ = 0;
  bool deleted_ = false;
  bool removed_ = false;
  bool is_opened_ = false;
  RemoteRange remote_;
  LogLocation location_{*this, remote_};

 private:
  void read_ahead(Offset from, std::size_t max_bytes, Done<batch::Runs> done) final;
};

// Returns kNotMain unless the partition serves reads in main epoch `epoch`; 0 accepts any epoch.
Status check_serving(const PartitionLog& partition, MainEpoch epoch);

}  // namespace andyx::server
