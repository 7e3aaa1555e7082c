// Producers of a partition that wait for an answer: takes their batches, and answers when these are
// stored as durably as asked, or why they are not.
//
// Thread: the partition's loop. Owned by PartitionLog.
#pragma once

#include <cstdint>
#include <memory>
#include <unordered_map>

#include "protocol/batch/batch_reader.h"
#include "server/base/memory_budget.h"
#include "server/broker/log/append_request.h"
#include "server/broker/log/version_skip.h"
#include "server/core/partition/partition_core.h"
#include "server/core/partition/reordered_retries.h"
#include "server/runtime/write_queue.h"

namespace andyx::server {

class PartitionLog;
class ReplicatedLog;

class ProduceQueue {
 public:
  ProduceQueue(PartitionLog& partition, PartitionCore& core, ReplicatedLog& log)
      : partition_(partition), core_(core), log_(log) {}

  // `batch` is verified and is the caller's only use of those bytes: they are patched in place.
  // `epoch`: as the client knows it; 0: any. `may_overtake` applies to Kafka batches: an earlier
  // batch of this producer is under way or was rejected, so an unknown producer must begin at
  // sequence 0 (kOutOfSequence otherwise).
  // With `must_be_repeat`, a batch for which is_new() is true is rejected.
  void produce(const batch::Header& header, SharedBytes batch, MainEpoch epoch, protocol::Acks acks,
               AppendDone done, Acknowledged newest_ack = {}, MemoryCharge memory = {},
               bool may_overtake = false, bool must_be_repeat = false,
               Awaited awaited = Awaited::kYes);
  // A batch of the server's own (producer id from kInternalProducers on); `stored` on this loop
  // when it is committed, also when it was stored before.
  void append_internal(SharedBytes batch, StatusDone stored);
  // Appends the marker unless the transaction has already ended here, and calls `stored` when its
  // end is committed.
  void append_marker(const TransactionMarker& marker, StatusDone stored);

  // Returns false if produce() would append nothing for the batch, because its sequence or one of
  // its message ids has been stored.
  bool is_new(const batch::Header& header, ByteSpan batch);

  VersionSkip& version_skip() { return version_skip_; }
  // Moves the end of the log to where the next batch will begin.
  Status skip_lost_versions() { return version_skip_.append_gaps(partition_, core_); }
  // Continues a long skip, and returns whether new batches should wait for it.
  bool continue_skip() { return version_skip_.append_step(partition_, core_); }

  void committed();
  // What came of the batch with this token: the log's core says it, where there are other copies.
  void answer(std::uint64_t token, ErrorCode error);
  // By storage: what begins at `from` or behind it.
  void refused(Offset from, ErrorCode error);
  void storage_failed();
  // Everybody.
  void fail_all(const Error& error);

 private:
  struct Waiter {
    AppendDone done;
    protocol::Acks acks = protocol::Acks::quorum;
    PartitionCore::Produced produced;
    MemoryCharge memory{};       // for the batch, until it is answered
    bool survives_move = false;  // if the main changes, the batch goes to HandOvers

    void fail(const Error& error) { done(std::unexpected(AppendRefusal{.error = error})); }
  };

  Status may_take(const batch::Header& header, protocol::Acks acks) const;
  std::uint64_t wait_for(Waiter waiter, bool append_it);
  void give(Waiter waiter);
  void hand_over(Waiter waiter);
  Appended acknowledgement(const Waiter& waiter) const;
  bool may_be_superseded() const;
  bool awaits_earlier_batch(const batch::Header& header);
  void refuse(AppendDone& done, ErrorCode error, const std::string& why) const;
  std::uint8_t copies(protocol::Acks acks) const;

  PartitionLog& partition_;
  PartitionCore& core_;
  ReplicatedLog& log_;
  AckQueue<Waiter> waiters_;                           // of a main without other copies
  std::unordered_map<std::uint64_t, Waiter> waiting_;  // by token, of others
  std::uint64_t next_token_ = 1;
  MainEpoch retries_epoch_ = 1;  // the first epoch has no predecessor whose batches are retried
  std::unique_ptr<ReorderedRetries> retries_;
  VersionSkip version_skip_;
};

}  // namespace andyx::server
