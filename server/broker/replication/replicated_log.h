// One log of a partition, its messages or its internal log, as main or as replica: what of it is
// here (LocalCopy), with the table of main epochs, which it keeps durable, and writes under way.
// The roles are MainLog and ReplicaLog. What is derived from the log, and who waits for it, is its
// owner's.
//
// A main without other copies has no core at all: what is durable here is committed.
//
// Thread: the partition's loop. Owned by what implements Owner, and lives as long.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "protocol/batch/batch_reader.h"
#include "protocol/net/loop.h"
#include "server/broker/replication/loop_replication.h"
#include "server/broker/replication/main_log.h"
#include "server/broker/replication/replica_log.h"
#include "server/core/backup/chunk_index.h"
#include "server/runtime/write_queue.h"
#include "storage/storage_shard.h"

namespace andyx::protocol {
struct ReplicaAnswer;
}

namespace andyx::server {

class ReplicatedLog {
 public:
  // What happens around a cut, beside the log itself. `before` and `after` run on the read pool;
  // what `after` returns runs on the loop.
  struct CutWork {
    std::vector<storage::StatePut> reset_puts;  // where the log begins anew, in one write with that
    std::function<Status()> before;
    std::function<Result<net::Task>()> after;
  };

  class Owner {
   public:
    virtual std::shared_ptr<void> keep() = 0;  // while work is under way elsewhere
    virtual std::string describe() const = 0;
    virtual void committed_moved(Offset committed) = 0;
    // The role may change, because a cut or a refusal has ended, or a comparison has news.
    virtual void settled() = 0;

    // Of a main.
    virtual void answer(std::uint64_t token, ErrorCode error) = 0;
    virtual void serving_begins() = 0;
    virtual void propose(const SetProposal& proposal) = 0;
    virtual void ask_for_new_epoch(MainEpoch epoch) = 0;
    virtual void discarded(const RecordsDiscarded& /*records*/) {}
    // The batch that holds `offset`, committed or not, from memory; empty: not there.
    virtual SharedBytes remembered(Offset offset) = 0;
    // What a replica has to know of the records below `start` that begins there.
    virtual std::vector<std::uint8_t> state_below(Offset start) = 0;
    // Returns the messages below the start of the log that are in the object store.
    virtual RemoteRange remote_range() const { return {}; }
    // Reads through the read-ahead of the consumers. The result is empty if that cannot be used.
    virtual void read_ahead(Offset /*from*/, std::size_t /*max_bytes*/, Done<batch::Runs> done) {
      done({});
    }

    // Of a replica.
    // To storage, `puts` in the same write; written() says what came of it.
    virtual void store(const batch::Header& header, SharedBytes batch,
                       std::vector<storage::StatePut> puts, Awaited awaited) = 0;
    virtual void start_moved(Offset start) = 0;
    virtual void follow_remote_range(const RemoteRange& /*of_main*/) {}  // precedes start_moved()
    virtual void pulls_failing(bool failing) = 0;
    // `state` and `remote` are the main's state_below() and remote_range(). Returns nothing if the
    // cut has to wait.
    virtual std::optional<CutWork> cut_work(const CutLog& cut, ByteSpan state,
                                            const RemoteRange& remote) = 0;

   protected:
    ~Owner() = default;
  };

  ReplicatedLog(LoopReplication& shared, Owner& owner, PartitionId partition, bool internal,
                MainOptions options);

  // What storage holds of it, with its table of main epochs (searched in the log where no row says
  // it). Blocks. Durable is not committed yet: committed begins at the start of the log.
  Status recover();
  void distrust() { copy_.is_unconfirmed = true; }  // while it has no role

  const LocalCopy& copy() const { return copy_; }
  const MainCore* main() const { return main_.core(); }
  const ReplicaCore* replica() const { return replica_.core(); }
  bool internal() const { return internal_; }

  // ---- Compaction, of the log of messages only.
  CompactionMarks& marks() { return copy_.marks; }
  // Returns a write of the present marks, which overrides all earlier ones.
  storage::StatePut marks_row(CompactionRow row);
  // Returns the stored marks, whether or not the partition is open. Any thread; blocks.
  static Result<CompactionMarks> read_marks(const storage::StorageShard& shard,
                                            PartitionId partition);

  // ---- Roles. Only while settled(): nothing is being cut, and no refused write is under way.
  bool settled() const { return !cutting() && storing(); }
  void lead(const ReplicationRecord& record);  // confirms the copy
  // Leads only as far as MainCore permits an unconfirmed copy, until lead() is called.
  void lead_unconfirmed(const ReplicationRecord& record);
  void give_up_waiting(NodeId replica) { main_.give_up_waiting(replica); }  // see MainCore
  void follow(const ReplicationRecord& record);
  // As neither of them: batches that follow this log, from another copy.
  void extend(const std::vector<SharedBytes>& batches);
  // Whether what is here may extend another copy's log that ends there. Not while it leads: what it
  // was sent once it may not give another offset.
  bool gives_tail(Offset there, MainEpoch last_epoch) const {
    return !leads_ && copy_.continues(there, last_epoch);
  }
  // At any time. A main that it deposes answers everybody and is gone.
  void image_moved(const ReplicationRecord& record);
  // Neither main nor replica; a main answers everybody first.
  void stand_down();
  bool leads() const { return leads_; }
  MainEpoch epoch() const { return epoch_; }  // while it leads
  bool cutting() const { return replica_.cutting(); }
  // Committed records may be read.
  bool serving() const { return leads_ && (!main() || main()->serving()); }
  // Records and requests may be answered for what is not quorum: the controller is heard.
  bool heard_controller() const;

  // ---- The main's appends.
  Status may_append(protocol::Acks level);
  // A batch with its server's fields set is about to be handed to storage. The row that has to go
  // with it, where it begins an epoch. Call act() when it has been handed on.
  std::optional<storage::StatePut> appended(const batch::Header& header, const SharedBytes& batch,
                                            protocol::Acks level, std::uint64_t token,
                                            Awaited awaited = Awaited::kYes);
  void duplicate(Offset end, protocol::Acks level, std::uint64_t token);
  void start_advanced(Offset start);
  void notify_followers() {
    if (main() != nullptr) main_.notify_followers();
  }
  void act();

  // ---- Of either role: what storage says of [from, to), in the order of the writes.
  void written(Offset from, Offset to, ErrorCode error);

  // ---- From other nodes.
  void fetch(const FetchEntry& entry, const std::shared_ptr<ReplicaLink>& link,
             std::size_t max_bytes, std::uint64_t max_wait_ms);
  void answered(const protocol::ReplicaAnswer& body, const SharedBytes& frame);
  void main_unreachable(NodeId main);

  // True: wants to be looked at again soon (100 ms); else once a second will do.
  bool tick();

 private:
  friend class MainLog;
  friend class ReplicaLog;

  // ---- What both sides use, beside copy_, owner_ and act().
  storage::LogId id() const;
  std::string epochs_key() const;
  bool storing() const { return !refused_from_ && !failed_; }
  void store(const batch::Header& header, SharedBytes batch, Awaited awaited);
  void store_synced_epoch(SyncedEpoch synced);
  // A copy that is behind has got `records` of so many bytes, while the log grew by `grown` others.
  void grew(Offset grown, std::size_t bytes, Offset records);

  // Returns the write of the epoch table that must accompany the next batch, if it is outdated.
  std::optional<storage::StatePut> epochs_row();
  Status recover_marks();
  storage::StatePut marks_row(CompactionRow row, const CompactionMarks& marks);
  Status repair_epochs();
  Status search_epochs(Offset from);
  void begin_epoch(const ReplicationRecord& record);
  void stood_down();
  void settle();

  LoopReplication& shared_;
  CoreLoop& loop_ = shared_.loop;
  Owner& owner_;
  PartitionId partition_;
  bool internal_;
  LocalCopy copy_;
  std::uint64_t marks_version_ = 0;
  // What storage has, or will have before the next batch. Nothing: it is not known.
  std::optional<CompactionMarks> stored_marks_ = CompactionMarks{};
  // The last entry of the stored epoch table, if it is known. A truncation does not rewrite that
  // table, so it can list an epoch at offsets that the next batch reuses for an older one.
  std::optional<EpochTable::Entry> stored_epoch_;
  MainLog main_;
  ReplicaLog replica_;
  bool leads_ = false;
  MainEpoch epoch_ = 0;
  std::uint32_t writes_under_way_ = 0;
  std::optional<Offset> refused_from_;
  bool failed_ = false;  // its shard has stopped
  bool acting_ = false;
};

}  // namespace andyx::server
