// The internal log of a partition: the durable changes of its subscriptions, one record for all
// that changed while the last one was being written. Replicated as the messages are: a change is
// confirmed when its record is durable on the whole in-sync set. A snapshot is records too, the
// state of every subscription. When they are committed the log begins with the snapshot before
// them: one that is damaged when it is needed costs nothing.
//
// While may_confirm() fails, so do the callers that wait for a confirmation. Their changes stay in
// memory, and are written when enough replicas are back.
//
// Thread: the partition's loop. Owned by SubscribedLog.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "server/broker/loop/watched_work.h"
#include "server/broker/replication/replicated_log.h"
#include "server/core/subscription/cursor_record.h"
#include "storage/storage_shard.h"

namespace andyx::server {

class CoreLoop;
class SubscribedLog;

class CursorLog final : private ReplicatedLog::Owner {
 public:
  using Confirmed = std::move_only_function<void(Status)>;

  CursorLog(CoreLoop& loop, SubscribedLog& partition, PartitionId id);

  // What storage holds of the log; with `load`, also what it says. Blocks.
  Status recover(bool load);
  struct Content {
    std::vector<CursorChange> changes;  // oldest first
    std::optional<Offset> snapshot;     // where the last whole one begins
    std::vector<std::size_t> gaps;      // for each corrupt or lost range, the changes before it
    std::optional<Offset> heals_at;     // the first that another copy may have
    ExpiredDeadLetters expired_dead_letters{};
    RetentionLoss retention_loss{};
    RecordedLogStart log_start{};
    MirrorNote note{};
    SkippedOffsets skipped{};
    std::size_t bytes = 0;  // of the records
  };
  // What it says. Any thread, blocks.
  static Result<Content> read(storage::StorageShard& shard, PartitionId id);

  // The same for its partition, which begins to serve with it: read in the background, once all of
  // it is on the disk; then Partition::cursors_loaded().
  void load();
  bool loaded() const { return content_.has_value(); }
  Content take_content();

  // What the last record below `committed` says of rows of the due index that are needed no more.
  // Any thread, blocks.
  static Result<DueKey> read_due_removed(storage::StorageShard& shard, PartitionId id,
                                         Offset committed);

  // ---- Roles, as its partition's. `record`: of internal_log_record().
  ReplicatedLog& log() { return log_; }
  const ReplicatedLog& log() const { return log_; }
  void lead(const ReplicationRecord& record);
  void follow(const ReplicationRecord& record) { log_.follow(record); }
  void image_moved(const ReplicationRecord& record);
  // Answers who waits; forgets what was not written.
  void stand_down(const Error& reason);
  // The subscriptions of the partition are there. `snapshot`: of Content.
  void serving_begins_here(std::optional<Offset> snapshot);
  // The log alone says everything: no snapshot of an earlier version lies beside it.
  bool whole_in_log() const { return !old_snapshot_; }

  // Returns kNotInSync if this main cannot commit a change at present: the in-sync set is below
  // min-in-sync, or a member does not respond and there is no controller that could remove it.
  Status may_confirm() const;

  // The subscription has changes to be written. `confirmed` (may be empty) when everything that it
  // has changed up to now is durable.
  void changed(SubscriptionId subscription, Confirmed confirmed);
  // Starts a round for the changes of the outbox, which every round includes.
  void write_soon();
  bool has_unconfirmed(SubscriptionId subscription) const;
  std::vector<CursorChange> states() const;
  void deleted(SubscriptionId subscription);
  // Rows of the due index were removed here up to `to`: the other copies are told, by a record of
  // its own where none has said it yet.
  void due_rows_removed(DueKey to);
  // Every record carries this total, so that it survives restarts and failovers.
  ExpiredDeadLetters expired_dead_letters() const { return expired_dead_letters_; }
  void set_expired_dead_letters(ExpiredDeadLetters total);
  // Raises the problem retention_loss. While that lasts, every record carries the loss too.
  void add_retention_loss(std::uint64_t messages, std::string_view reader = {});
  const RetentionLoss& retention_loss() const { return retention_loss_; }
  // Makes the partition's current start offset durable on the in-sync set. Every later record
  // carries it too, and a main applies it before it serves, so deleted messages cannot reappear.
  void record_log_start(Confirmed confirmed);
  // The next call of record_log_start() makes this offset permanent.
  void expire_keys_below(Offset offset) { keys_start_ = std::max(keys_start_, offset); }
  Offset keys_start() const { return keys_start_; }
  // Replaces the mirror's note. Every record carries it until one is committed, which prove_main()
  // waits for. After that, only snapshots do.
  void set_note(MirrorNote note) { note_ = std::move(note); }
  const MirrorNote& note() const { return note_; }
  std::uint64_t note_version() const { return note_.version; }
  const MirrorNote& committed_note() const { return committed_note_; }

  // `confirmed` when the whole in-sync set holds a record that is written for it: so no other node
  // was main until now.
  void prove_main(Confirmed confirmed);

  // The partition is gone from here: answers who waits, writes nothing more.
  void close(const Error& reason);

  bool idle() const {
    return !round_ && dirty_.empty() && deleted_.empty() && waiting_.empty() && !snapshot_due_ &&
           !record_due_ && !outputs_due_;
  }

 private:
  // What one write carries.
  struct Round {
    std::vector<CursorChange> changes;
    std::vector<SubscriptionId> subscriptions;
    std::vector<Confirmed> confirmed;
    std::uint64_t token = 0;
    std::optional<Offset> snapshot;  // where its records begin
    std::size_t bytes = 0, snapshot_bytes = 0;
    std::uint64_t began_ms = 0;
    bool stalled = false;  // see watch_round()
    MirrorNote note;
    std::optional<SkippedOffsets> skipped;
  };

  bool waits_for_healing(const Content& content);
  void schedule();
  void write_round();
  void watch_round();
  void fail_waiting(const Error& error);
  void gather(Round& round);
  std::size_t snapshot_interval_bytes() const;
  void shrink_if_oversized();
  bool wants_snapshot(const Round& round) const;
  void append_records(std::span<const CursorChange> changes, bool last,
                      std::vector<storage::LogAppend>& appends,
                      std::vector<storage::StatePut>& puts);
  void add_record(std::span<const CursorChange> changes, protocol::Acks acks, std::uint64_t token,
                  std::vector<storage::LogAppend>& appends, std::vector<storage::StatePut>& puts,
                  Offset snapshot = 0);
  void hand_over(Offset from, std::vector<storage::LogAppend> appends,
                 std::vector<storage::StatePut> puts);
  void written(Offset from, Offset to, ErrorCode error);
  void finish(ErrorCode error);
  void lost(const Error& error, Round& round);
  void trim(Offset start);

  // ReplicatedLog::Owner.
  std::shared_ptr<void> keep() override;
  std::string describe() const override;
  void committed_moved(Offset committed) override;
  void settled() override;
  void answer(std::uint64_t token, ErrorCode error) override;
  void serving_begins() override;
  void propose(const SetProposal& proposal) override;
  void ask_for_new_epoch(MainEpoch epoch) override;
  SharedBytes remembered(Offset) override { return {}; }
  std::vector<std::uint8_t> state_below(Offset) override { return {}; }
  void store(const batch::Header& header, SharedBytes batch, std::vector<storage::StatePut> puts,
             Awaited awaited) override;
  void start_moved(Offset start) override { trim(start); }
  // Both logs are pulled over the same link: the messages' log says it.
  void pulls_failing(bool) override {}
  std::optional<ReplicatedLog::CutWork> cut_work(const CutLog&, ByteSpan,
                                                 const RemoteRange&) override {
    return ReplicatedLog::CutWork{};  // It has no work, and does not wait.
  }

  CoreLoop& loop_;
  SubscribedLog& partition_;
  PartitionId id_;
  ReplicatedLog log_;
  std::optional<Content> content_;  // until the partition serves
  WatchedWork watched_load_;
  bool loading_ = false;
  std::uint64_t heal_until_ms_ = 0;
  std::uint64_t life_ = 0;  // another one each time its partition becomes main
  std::size_t bytes_since_snapshot_ = 0;
  std::size_t snapshot_bytes_ = 0;
  std::size_t loaded_bytes_ = 0;
  std::optional<Offset> last_snapshot_;  // where it begins
  std::unordered_set<SubscriptionId> dirty_;
  std::vector<SubscriptionId> deleted_;
  std::vector<Confirmed> waiting_;
  std::optional<Round> round_;  // being written
  std::uint64_t next_token_ = 1;
  bool old_snapshot_ = false;
  bool snapshot_due_ = false;
  bool shrinking_ = false;   // another snapshot follows the next one
  DueKey told_due_;          // by the last record that was appended here
  bool record_due_ = false;  // also without a change
  bool scheduled_ = false;
  bool watching_ = false;  // the loop has a deadline for watch_round()
  bool outputs_due_ = false;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  std::shared_ptr<bool> proofs_ = std::make_shared<bool>();  // shared with each waiting proof
  std::optional<Error> closed_;
  ExpiredDeadLetters expired_dead_letters_;
  RetentionLoss retention_loss_;
  RecordedLogStart log_start_;
  Offset keys_start_ = 0;
  MirrorNote note_, committed_note_;
  SkippedOffsets committed_skipped_;  // Rounds carry the partition's until they are the same.
};

}  // namespace andyx::server
