// Presents stored batches of any kind in the format of the protocol that reads them. Offsets, main
// epochs and append times are preserved. Pure functions; any thread.
//
// The batches must come from a log or from wrap_kafka_batch(). If one is damaged nevertheless, the
// error is kBadBatch, kBadChecksum or kDecompressionFailed.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/batch/batch_reader.h"
#include "protocol/batch/runs.h"

namespace andyx::batch {

// ---- For native readers ----

struct NativeViewOptions {
  Offset from = 0;  // pieces that end at or below this offset are left out
  // No further piece is added once the result has this size.
  std::size_t max_bytes = std::numeric_limits<std::size_t>::max();
};

// Returns false if a native reader can be given the stored batch as it is.
inline bool needs_native_view(const Header& header) {
  return header.kind != Kind::kNative && !header.is_gap();
}

// Returns `stored` as consecutive pieces: version 1 batches within the native limits, and gaps for
// the offsets that have no record. A marker is a gap. Consecutive records form one batch, unless
// they take more than about 4 MiB. If no record was removed, the boundaries do not depend on the
// options. Converted batches are not compressed and have no sequence. A batch that needs no
// conversion, including a lost one or a gap, is returned itself. `options.from` must be below its
// end. The caller must hide the batches of aborted transactions.
Result<std::vector<SharedBytes>> native_view(const SharedBytes& stored,
                                             const NativeViewOptions& options = {});

// ---- For Kafka consumers ----

// Returns `stored` as one complete Kafka record batch. A native batch becomes an uncompressed batch
// without a producer, with times in whole milliseconds. A lost batch or a gap becomes a batch
// that covers its offsets and has no records. A marker becomes a control batch.
Result<SharedBytes> kafka_view(ByteSpan stored);

// Returns pieces that, one after the other, are the kafka_view() of each batch. The records of
// Kafka batches are shared and not copied, unless they are so small that a copy is cheaper. This is
// fast enough for a loop if every batch is_kafka().
Result<std::vector<SharedBytes>> fetch_pieces(const Runs& stored);

// Returns the size of a batch's kafka_view(): as an estimate for native records, and exactly
// otherwise.
std::size_t kafka_view_bytes(const Header& header);

// Returns true if the kafka_view() is compressed with Zstd, which needs Fetch version 10.
bool kafka_view_uses_zstd(ByteSpan stored, const Header& header);

// ---- For look-ups by timestamp ----

struct TimestampedOffset {
  Offset offset = 0;
  std::int64_t timestamp_ms = 0;  // as a Kafka consumer sees it
  MainEpoch epoch = 0;

  bool operator==(const TimestampedOffset&) const = default;
};

// Returns the first record of `stored` from offset `from` on whose timestamp is at least
// `timestamp_ms`.
Result<std::optional<TimestampedOffset>> first_at_or_after(ByteSpan stored, Offset from,
                                                           std::int64_t timestamp_ms);
// Returns the first record with the largest timestamp among those from offset `from` on.
Result<std::optional<TimestampedOffset>> first_with_max_timestamp(ByteSpan stored, Offset from);

}  // namespace andyx::batch
