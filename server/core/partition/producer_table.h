// What a partition remembers of its idempotent producers: the last batches of each, so that a retry
// is recognised and answered with the offset of its original (rule 7 of Replication in the design).
//
// Pure: no IO, no clock. One thread (the partition's loop); lives as long as its partition. Part of
// the partition's durable state: rebuilt from a snapshot plus replay() of the log behind it, and
// rolled back with the log. Bounds: limits::kMaxProducersPerPartition (the one unused for longest
// is forgotten) and limits::kProducerIdleMs. A producer with an open transaction is never
// forgotten, and an internal one is never idle.
#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/batch/batch_reader.h"
#include "server/core/base/future_times.h"
#include "server/core/partition/participant.h"

namespace andyx::server {

// Ids from here on are the server's own (dead letters, outputs): such a producer may begin at any
// sequence and leave gaps; what is not above its last sequence is a duplicate.
inline constexpr ProducerId kInternalProducers = ProducerId{1} << 63;
// Such a producer sends this as the base offset of a batch that must not follow a gap. Otherwise,
// the retry of a rejected predecessor would count as a duplicate. The main overwrites the field.
inline constexpr Offset kFollowsWithoutGap = Offset{1} << 62;

// The table widens Kafka's sequences so that they keep rising when they wrap around. They begin
// here, which no native producer reaches, so a sequence also tells the protocol of its producer.
inline constexpr std::uint64_t kFirstKafkaSequence = std::uint64_t{1} << 62;

// One remembered batch.
struct ProducerBatch {
  std::uint64_t sequence = 0;  // of a Kafka batch: widened, and equal to its own modulo 2^31
  Offset base_offset = 0;
  Offset end_offset = 0;
  TimeUs append_time_us = 0;
  std::uint32_t content = 0;  // of its checksum, so that another batch is noticed; 0: not known

  bool operator==(const ProducerBatch&) const = default;
};

// What DescribeProducers reports about a Kafka producer.
struct KafkaProducerState {
  ProducerId id = 0;
  std::uint32_t epoch = 0;
  std::int32_t last_sequence = 0;  // of its last record
  TimeUs last_append_time_us = 0;
  Offset transaction_start = kNoOffset;  // of its open transaction

  bool operator==(const KafkaProducerState&) const = default;
};

class ProducerTable {
 public:
  ProducerTable() = default;
  ProducerTable(ProducerTable&&) = default;  // moved only: entries point into the list
  ProducerTable& operator=(ProducerTable&&) = default;

  struct Verdict {
    bool duplicate = false;
    ProducerBatch original;  // of a duplicate: where it was stored
  };

  // May this batch be appended? Looks at producer id, epoch, sequence, count and checksum only.
  // Producer id 0 is always new. Errors:
  //   kUnknownProducer   sequence > 0 of a producer not known here (new partition, or forgotten)
  //   kProducerFenced    a newer epoch of this producer has written here
  //   kOutOfSequence     a gap, or a new epoch that does not start at 0
  //   kSequenceReused    stored before with other bytes
  //   kDuplicateUnknown  stored before, older than what is remembered
  // A Kafka batch numbers its records, modulo 2^31, and an unknown producer may begin at any
  // sequence. It is a duplicate if its epoch, sequence and count match a remembered batch. The only
  // errors are kProducerFenced and kOutOfSequence, which includes batches that are too old, and
  // kTransactionState for a batch outside the producer's open transaction. Markers always pass;
  // transactions() decides on them, and on which transaction a batch belongs to.
  Result<Verdict> check(const batch::Header& header) const;

  // Returns true if this batch would be the first of an unknown Kafka producer, although its
  // sequence is not 0.
  bool begins_midway(const batch::Header& header) const;

  // Returns the Kafka producers that have a stored batch, the least recently used first.
  std::vector<KafkaProducerState> kafka_producers() const;

  Participant& transactions() { return transactions_; }
  const Participant& transactions() const { return transactions_; }
  // Returns the row for the abort index that belongs to the last recorded marker, if it has one.
  const std::optional<AbortRow>& last_abort_row() const { return last_abort_row_; }

  // Returns the base offsets of the remembered batches and of each producer's last marker, in
  // ascending order. Compaction must keep their headers, so that a new replica learns them.
  std::vector<Offset> remembered_offsets() const;

  // Remembers a batch that check() called new, with its base offset and append time assigned.
  void record(const batch::Header& header);

  // A durable batch read back from the log, in log order.
  void replay(const batch::Header& header);

  // A batch of the log that was damaged while this was rebuilt, and is whole again.
  void restored(const batch::Header& header);

  // Everything below `end` is durable. Batches above are all remembered, however many, so that
  // rollback(from >= durable end) is exact.
  void durable(Offset end);

  // The log was cut: batches that end above `from` never happened. False when too much was cut to
  // know the next sequence of some producer (only possible below the durable end): rebuild from
  // snapshot + log.
  [[nodiscard]] bool rollback(Offset from);

  // Forgets producers that wrote nothing for limits::kProducerIdleMs. Returns how many.
  std::size_t evict_idle(TimeUs now_us);

  std::size_t size() const { return producers_.size(); }

  // Compact and versioned; carries `covered`, the log offset up to which it speaks (replay from
  // there). Of a batch that contains that offset, only the part below it is written.
  std::vector<std::uint8_t> encode(Offset covered) const;
  struct Snapshot;
  static Result<Snapshot> decode(ByteSpan bytes);  // kCorrupt

  // ---- Deltas.

  // A delta turns the state at `from` into the state at any offset in [changed_to, to].
  struct DeltaRange {
    Offset from = 0, to = 0, changed_to = 0;
  };

  // Returns an offset from which no batch has changed the table.
  Offset changed_to() const { return changed_to_; }
  // Starts a delta at `end`, the end of the log. Tracking stops if a delta cannot express a change.
  void track_changes(Offset end) { changes_ = Changes{.from = end}; }
  bool tracks_changes() const { return changes_.has_value(); }
  void discard_changes() { changes_.reset(); }
  // Encodes the changes if they are tracked, and otherwise the whole table. Starts the next delta.
  std::vector<std::uint8_t> take_delta(Offset end);
  // Returns nothing if the bytes do not begin like a delta.
  static std::optional<DeltaRange> delta_range(ByteSpan bytes);
  // Applies the next delta of a log that ends at `end`. After kCorrupt, the table is unusable.
  Status apply_delta(ByteSpan bytes, Offset end);

 private:
  struct Producer {
    std::uint32_t epoch = 0;
    std::uint64_t next_sequence = 0;
    TimeUs last_append_time_us = 0;
    Offset last_end_offset = 0;  // of the last batch recorded, rolled back or not
    // Ascending: the last kProducerBatchesRemembered durable ones, and all above.
    std::vector<ProducerBatch> batches;
    std::list<ProducerId>::iterator position;
  };

  // What the order of use does not reveal. Each has at most limits::kMaxProducersPerPartition ids.
  struct Changes {
    Offset from = 0;
    std::vector<ProducerId> forgotten{};
    std::unordered_set<ProducerId> transactional{};
  };
  struct DeltaCodec;

  static Result<Verdict> check_kafka(const batch::Header& header, const Producer& producer);
  Status check_transactions(const batch::Header& header) const;
  void record_sequence(const batch::Header& header);
  Producer& touch(ProducerId id);
  void forget(std::list<ProducerId>::iterator position);
  void trim(Producer& producer) const;

  std::unordered_map<ProducerId, Producer> producers_;
  std::list<ProducerId> by_use_;  // least recently used first
  FutureTimes future_times_;
  Offset durable_ = 0;
  Offset changed_to_ = 0;
  std::optional<Changes> changes_;
  Participant transactions_;
  std::optional<AbortRow> last_abort_row_;
};

struct ProducerTable::Snapshot {
  ProducerTable table;
  Offset covered = 0;
};

}  // namespace andyx::server
