// The durable changes of subscriptions, and their bytes (cursor_record.fbs): records of a
// partition's internal log, and snapshots. Values; any thread.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "protocol/base/shared_bytes.h"
#include "server/core/base/due_key.h"
#include "server/core/base/retention_loss.h"
#include "server/core/partition/skipped_offsets.h"
#include "server/core/subscription/cancelled_set.h"
#include "server/core/subscription/offset_set.h"
#include "server/core/subscription/output_batch.h"

namespace andyx::server {

// The reason of a dead letter for which the consumer gave none.
inline constexpr std::string_view kDefaultDeadReason = "rejected";
// The reason of a message that has reached the delivery limit. It is stored like any other, because
// the limit can be a consumer's own, which is unknown after a restart.
inline constexpr std::string_view kDeliveryLimitReason = "max-deliveries";
inline constexpr std::string_view kExpiredReason = "expired";

// Takes the place of a subscription's id in the changes of a partition's cancellations.
inline constexpr SubscriptionId kCancellationsId = 0;

// Messages that were delivered and came back unanswered (unacknowledged, or their consumer went).
struct RedeliveryRange {
  Offset first = 0;
  Offset last = 0;
  TimeUs first_delivered_us = 0;
  std::uint32_t count = 0;    // how often each was delivered before
  TimeUs due_us = 0;          // wall clock: not delivered again before; 0: at once
  std::string dead_reason{};  // not empty: they are dead letters

  bool operator==(const RedeliveryRange&) const = default;
};

struct CursorChange {
  enum class Kind : std::uint8_t {
    kUpdate = 0,         // adds `answered` and `redeliveries`, raises the floor
    kState = 1,          // replaces everything: created, reset, snapshot
    kDeleted = 2,        // the subscription is gone
    kCancellations = 3,  // of the partition, and not of a subscription (cancel_core.h)
    kOutputs = 4,        // likewise (outbox.h); it also acknowledges the sources of its batches
    kOutputsState = 5,   // a part of a snapshot, which acknowledges nothing
  };

  SubscriptionId subscription = 0;
  Kind kind = Kind::kUpdate;
  Offset floor = 0;
  std::uint64_t skipped = 0;                  // since creation
  std::vector<OffsetRange> answered;          // kState: all, ascending and disjoint
  std::vector<RedeliveryRange> redeliveries;  // applied last; of what is answered then, ignored
  Offset start = 0;                           // delayed messages below are not its own
  DueKey due_cursor;
  std::uint64_t delayed = 0;            // passed, and behind the cursor
  std::vector<OffsetRange> matured;     // due and unanswered, though `answered` passed them
  std::uint64_t dead_lettered = 0;      // since creation; the next one's sequence
  std::vector<OffsetRange> dead_round;  // all of the round under way, ascending
  std::uint64_t lost = 0;               // damaged before they were answered; since creation
  std::uint64_t expired = 0;            // removed by retention before they were; since creation
  Offset first_delayed = 0;             // None of the `delayed` messages has a lower offset.
  std::uint64_t filtered = 0;           // did not match the filter; since creation
  std::uint64_t ttl_expired = 0, cancelled = 0;  // since creation
  Offset replay_end = 0;  // Offsets below it were reached before a reset, and have no maximum age.
  // These may have been deleted or expired without an answer. In an update, empty means unchanged.
  std::vector<OffsetRange> removed{};
  bool has_ttl = false;  // The partition may store messages with a TTL.
  // kCancellations has only these, and the fence in `due_cursor`.
  std::vector<CancelledBlock> cancelled_blocks{};
  Offset cancelled_end = kNoOffset;  // earlier cancellations from this offset on are forgotten
  MainEpoch epoch = 0;               // of the main that wrote it
  // kOutputs and kOutputsState have only these.
  std::vector<OutputBatch> outputs{};
  std::uint64_t next_output_sequence = 0;
  // The sessions that have joined or left the Roster of a subscription. A kState lists all as
  // joined.
  std::vector<std::uint64_t> joined{}, left{};
  std::vector<std::uint32_t> lock_limits_ms{};  // of `joined`; zeros at the end are omitted

  bool operator==(const CursorChange&) const = default;
};

// The unhandled dead letters that retention has deleted from a partition of a dead-letter topic.
struct ExpiredDeadLetters {
  std::uint64_t count = 0;
  Offset end = 0;  // Deletions below this offset are included in `count`.

  auto operator<=>(const ExpiredDeadLetters&) const = default;
};

// The start offset of the partition after a deletion, and the main epoch in which it took place.
struct RecordedLogStart {
  MainEpoch epoch = 0;
  Offset offset = 0;
  Offset keys_start = 0;  // The keys below it have expired, even if their messages remain.

  auto operator<=>(const RecordedLogStart&) const = default;
};

// What a mirror has stored with a partition. Only MirrorWatch interprets it.
struct MirrorNote {
  static constexpr std::size_t kMaxBytes = 1'024;

  std::uint64_t version = 0;  // rises with each note; 0: there is none
  std::string bytes{};

  bool operator==(const MirrorNote&) const = default;
};

// One record may carry changes of many subscriptions of the partition, in order; change_bytes()
// tells what each adds. A single change always fits into limits::kMaxMessageBytes; to ensure that,
// reasons beyond the first 128 KiB of a change are stored as kDefaultDeadReason.
// `due_removed`:
// rows of the due index up to there are needed by nobody any more, where this and all earlier
// records are durable. `covered`: of the last record of a snapshot, where that begins.
std::vector<std::uint8_t> encode_cursor_record(
    std::span<const CursorChange> changes, DueKey due_removed = {}, Offset covered = 0,
    ExpiredDeadLetters expired = {}, RecordedLogStart log_start = {}, const MirrorNote& note = {},
    const std::optional<SkippedOffsets>& skipped = {}, const RetentionLoss& loss = {});
std::size_t change_bytes(const CursorChange& change);  // upper bound of its share of a record

struct CursorRecord {
  Offset covered = 0;
  DueKey due_removed;
  std::vector<CursorChange> changes;
  ExpiredDeadLetters expired_dead_letters{};
  RecordedLogStart log_start{};
  MirrorNote note{};
  std::optional<SkippedOffsets> skipped{};
  RetentionLoss retention_loss{};
};
Result<CursorRecord> decode_cursor_record(ByteSpan bytes);  // kCorrupt

}  // namespace andyx::server
