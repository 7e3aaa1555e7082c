// The transactions of one log: which are open, which have ended, and up to which offset every
// outcome is known. See docs/internals/transactional-logs.md.
//
// Every replica derives this state from its log with record_write() and record_marker(). The main
// also decides with it whether a write or a marker is appended.
//
// Pure: no I/O and no clock. One thread; part of a ProducerTable, and rolled back with the log.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <expected>
#include <map>
#include <optional>
#include <unordered_map>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "protocol/base/shared_bytes.h"
#include "server/core/base/transaction_marker.h"
#include "server/core/partition/aborted_transactions.h"

namespace andyx::server {

inline constexpr std::size_t kMaxOpenTransactionsPerPartition = 10'000;

// Identifies one transaction of a producer. A batch has room for only the low 32 bits of the
// coordinator's number, so numbers are compared modulo 2^32.
struct TransactionRef {
  ProducerId producer_id = 0;
  std::uint32_t epoch = 0;
  std::uint32_t number = 0;

  TransactionMarker marker(bool commit) const {
    return {.producer_id = producer_id, .epoch = epoch, .number = number, .commit = commit};
  }
  bool operator==(const TransactionRef&) const = default;
};

struct OpenTransaction {
  TransactionRef transaction;
  Offset first_offset = 0;
  TimeUs began_us = 0;  // the append time of its first batch
  // False until this main has appended one of its batches. The marker of such a transaction may
  // have been lost in an unclean election.
  bool confirmed = false;

  bool operator==(const OpenTransaction&) const = default;
};

// What a participant knows about a producer.
struct ParticipantProducer {
  struct LastMarker {
    std::uint32_t number = 0;
    Offset offset = 0;
    TimeUs append_time_us = 0;

    bool operator==(const LastMarker&) const = default;
  };

  std::uint32_t epoch = 0;  // the highest of its transactional batches and markers
  std::optional<LastMarker> marker{};
  std::optional<OpenTransaction> open{};

  bool operator==(const ParticipantProducer&) const = default;
};

enum class WriteRejection : std::uint8_t {
  kFenced,       // a batch or a marker with a higher epoch is in the log
  kEnded,        // the transaction's marker is in the log
  kTooManyOpen,  // kMaxOpenTransactionsPerPartition
};

class Participant {
 public:
  // ---- Decisions of the main.

  // Returns the number of the open transaction that a batch of this producer and epoch continues.
  // Returns nothing if the coordinator must be asked first; its response goes to check_join().
  std::expected<std::optional<std::uint32_t>, WriteRejection> check_write(
      ProducerId producer_id, std::uint32_t epoch) const;

  // Checks the coordinator's response, which may have been overtaken by the transaction's marker.
  // Returns a marker that must be appended before the batch if an earlier transaction of the
  // producer is still open, because its own marker was lost.
  std::expected<std::optional<TransactionMarker>, WriteRejection> check_join(
      const TransactionRef& transaction) const;

  // Returns the marker to append, or nothing for a duplicate or late marker, which may be confirmed
  // once the present log is committed. A marker never commits the writes of an earlier transaction
  // whose own marker was lost: it becomes an abort.
  std::optional<TransactionMarker> check_marker(const TransactionMarker& marker) const;

  // Makes the next write of each open transaction ask the coordinator. A new main calls it.
  void require_confirmation();

  // ---- The log, in order.

  void record_write(const TransactionRef& transaction, Offset offset, TimeUs append_time_us);
  // Returns the row for the abort index if the marker aborts writes of this log.
  std::optional<AbortRow> record_marker(const TransactionMarker& marker, Offset offset,
                                        TimeUs append_time_us);
  // Reports that the log is committed below `offset`. That part cannot be rolled back any more.
  void committed(Offset offset);
  // Undoes the batches and markers from `from` on.
  void rollback(Offset from);

  // Notes that the replay has skipped a corrupt range, which begins at `offset`.
  void skipped(Offset offset) { first_skipped_ = std::min(first_skipped_, offset); }
  // Adds a batch or a marker that was corrupt while this state was rebuilt, and has been repaired.
  void restore_write(const TransactionRef& transaction, Offset offset, TimeUs append_time_us);
  void restore_marker(const TransactionMarker& marker, Offset offset, TimeUs append_time_us);

  // Forgets the open transactions. Use it if the log has been trimmed past a snapshot: their
  // markers may be in the trimmed part, and any later batches open them again.
  void forget_open();
  // Forgets the producers without an open transaction whose last marker is older than
  // limits::kProducerIdleMs.
  void evict_idle(TimeUs now_us);

  // ---- State.

  // Returns `committed` or, if it is lower, the first offset of the oldest transaction whose marker
  // has not been reported to committed().
  Offset stable_offset(Offset committed) const {
    return unstable_.empty() || committed < unstable_.begin()->first ? committed
                                                                     : unstable_.begin()->first;
  }
  bool empty() const { return producers_.empty(); }
  const std::unordered_map<ProducerId, ParticipantProducer>& producers() const {
    return producers_;
  }
  // Returns null if the producer is unknown.
  const ParticipantProducer* find(ProducerId producer_id) const;
  bool is_open(ProducerId producer_id) const;
  std::size_t open_count() const { return open_count_; }
  // Returns the transactions without a marker, the oldest first.
  std::vector<OpenTransaction> open_transactions() const;

  // Appends the state that the log has below `covered`. It is exact if `covered` has not been
  // passed by committed(). Otherwise, it lacks the transactions that have ended since, which the
  // replay from `covered` supplies as far as they concern that part of the log.
  void encode(Offset covered, std::vector<std::uint8_t>& out) const;
  static Result<Participant> decode(ByteSpan bytes, Offset covered);  // kCorrupt
  // Appends the present state of one producer, which may be unknown, in a log that ends at `end`.
  void encode_producer(ProducerId producer_id, Offset end, std::vector<std::uint8_t>& out) const;
  // Replaces the producers that encode() or encode_producer() has written. Fails with kCorrupt.
  Status apply(ByteSpan bytes, Offset covered);

 private:
  // How to undo a batch or a marker that is not known to be committed.
  struct Undo {
    Offset offset = 0;
    ProducerId producer_id = 0;
    std::optional<ParticipantProducer> before{};
    bool ends_open = false;  // the transaction that was open before has ended at this offset
  };

  ParticipantProducer& begin_change(ProducerId producer_id, Offset offset);
  void end_open(ParticipantProducer& producer);
  void discard_open(ParticipantProducer& producer);
  void open(ParticipantProducer& producer, const OpenTransaction& transaction);
  Offset first_open_offset(Offset otherwise) const;
  void evict_excess();
  Status read_producers(ByteSpan bytes, Offset covered, bool may_replace);

  std::unordered_map<ProducerId, ParticipantProducer> producers_;
  // The first offsets of the transactions without a committed marker.
  std::map<Offset, ProducerId> unstable_;
  std::deque<Undo> undo_;
  std::size_t open_count_ = 0;
  Offset first_skipped_ = kNoOffset;
};

}  // namespace andyx::server
