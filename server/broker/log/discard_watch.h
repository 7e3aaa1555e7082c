// Detects and reports that a failover has discarded acknowledged messages of a partition.
//
// Only two parties know which messages were acknowledged before they were replicated. The former
// main finds the loss when it returns and truncates its log. A producer finds it when the new main
// does not hold its newest acknowledgement. Either way the loss is logged and recorded in the
// metadata, from where every node reports it. Until the former main is back, its successor reports
// a possible loss.
//
// Thread: the partition's loop. A member of PartitionLog.
#pragma once

#include <memory>
#include <string>

#include "protocol/base/error.h"
#include "server/broker/log/append_request.h"
#include "server/core/metadata/discarded.h"
#include "server/core/replication/main_core.h"
#include "server/core/replication/replica_core.h"
#include "storage/storage_shard.h"

namespace andyx::server {

class PartitionLog;

class DiscardWatch {
 public:
  DiscardWatch(PartitionLog& partition, const LocalCopy& copy)
      : partition_(partition), copy_(copy) {}

  // Returns the key of the row that says what may have been acknowledged before a crash.
  static std::string row_key(PartitionId id);

  // Reads that row. Blocks on the disk.
  Status recover();
  // Returns whether the main now acknowledges `acks` although another replica may lack the batch.
  [[nodiscard]] bool at_risk(protocol::Acks acks) const;
  // Returns the row that must be written together with such a batch.
  storage::StatePut will_acknowledge(Acknowledged ack);
  // Notes that such a batch has been acknowledged.
  void acknowledged(Acknowledged ack);
  // Returns whether this replica may be the only one that has some acknowledged messages.
  [[nodiscard]] bool has_uncommitted_acks() const;
  // Takes the batches that were never acknowledged out of the row. Call it when the main steps
  // down.
  void stepped_down();
  // Reports the acknowledged messages that `cut` is about to remove from this replica.
  void truncating(const CutLog& cut);
  // As the main, reports that it has served with an outdated disk.
  void was_outdated(const RecordsDiscarded& records);
  // As the main, returns kAcknowledgedLost and reports the loss if the log does not hold what a
  // former main acknowledged to a producer.
  Status check(Acknowledged ack);
  // As the main, keeps the topic's record of acks `main` up to date. Call it for each such batch.
  void note_acks_main();
  // Reports a possible loss if this replica replaces a main that has failed. `main` can be 0.
  void follow_main(NodeId main);

 private:
  [[nodiscard]] storage::StatePut row_for(Acknowledged ack) const;
  [[nodiscard]] Offset first_discarded(Acknowledged ack) const;
  void report(DiscardedRange range, const char* remedy);
  void send_reports();

  PartitionLog& partition_;
  const LocalCopy& copy_;
  Acknowledged newest_;         // of the batches that were at risk; after a crash, an upper bound
  bool row_ahead_ = false;      // the row may include batches that were not acknowledged
  DiscardedRanges unrecorded_;  // repeated until the metadata has them
  std::shared_ptr<bool> retrying_;
  std::uint64_t next_note_ms_ = 0;
  NodeId last_main_ = 0;
};

}  // namespace andyx::server
