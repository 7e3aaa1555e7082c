// What a partition gives to whoever reads it: committed batches from memory or from the log, and
// positions in it by time, age and bytes.
//
// read(), cached_native() and fetch() serve native readers. These end at the stable offset, and get
// only version 1 batches and gaps: Kafka batches and sparse batches are converted, and markers and
// aborted batches become gaps.
//
// Thread: the partition's loop. Owned by PartitionLog.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/batch/runs.h"
#include "server/base/memory_budget.h"
#include "server/broker/log/client_reads.h"
#include "server/broker/log/commit_watches.h"
#include "server/broker/log/native_views.h"
#include "server/broker/log/read_ahead.h"
#include "server/broker/log/read_request.h"
#include "server/broker/log/tiered_reads.h"
#include "server/broker/source/log_source.h"
#include "server/core/partition/hidden_offsets.h"
#include "server/core/partition/skipped_offsets.h"
#include "server/core/partition/tail_cache.h"
#include "server/core/partition/traffic_meter.h"

namespace andyx::server {

class CoreLoop;
class LogSource;
class PartitionLog;
class PartitionCore;

// Returns the view of stored batches that Kafka consumers with this isolation level get.
inline LogView stored_view(Isolation isolation) {
  return isolation == Isolation::kReadCommitted ? LogView::kStable : LogView::kFetched;
}

class PartitionReader {
 public:
  // A read that comes to corrupt messages waits this long for another replica to supply them.
  static constexpr std::uint64_t kReadHealsWithinMs = 2'000;

  PartitionReader(CoreLoop& loop, const PartitionLog& partition, const PartitionCore& core,
                  TailCache& cache, TrafficMeter& traffic)
      : loop_(loop),
        partition_(partition),
        core_(core),
        cache_(cache),
        client_reads_(loop, partition, *this, traffic) {}

  ClientReads& client_reads() { return client_reads_; }
  void expire(std::uint64_t now_ms) { client_reads_.expire(now_ms); }
  // The committed offset has moved, and perhaps the stable offset: some long polls have their
  // answer.
  void committed_moved();
  // Tells only the callers of watch(), which committed_moved() does too.
  void notify_watchers() { watches_.notify(); }
  // Answers every long poll.
  void fail_parked(const Error& reason);

  // The offset that a start position means now; `found` on this loop, perhaps at once.
  void resolve(protocol::StartKind kind, std::int64_t value,
               std::function<void(Result<Offset>)> found);

  // What a consumer may be given from memory: the batch that holds `offset`; null: read it from
  // storage with fetch. From the start of the log on where retention has passed `offset` meanwhile.
  const CachedBatch* cached(Offset offset) const;
  // Returns the same in the native format, or nothing if fetch() has to read or convert it. The
  // offset must be below the stable offset, here and in fetch().
  SharedBytes cached_native(Offset offset) {
    const CachedBatch* const found = cached(offset);
    if (found == nullptr) return {};
    return is_native_batch(found->bytes) ? found->bytes : view_of(*found, offset);
  }
  using Fetched = std::move_only_function<void(Result<batch::Runs>)>;
  // With LogView::kVisible, the batches are not converted.
  void fetch(Offset offset, std::size_t max_bytes, Fetched fetched,
             LogView view = LogView::kNative);
  // Returns the batch that holds `offset` in LogView::kVisible, or nothing if fetch() has to read
  // it.
  SharedBytes cached_visible(Offset offset);
  // Deliveries wait for messages that are damaged here and may be on another node.
  bool waits_for_healing() const { return healing_waits_ > 0; }

  // Reads batches in LogView::kVisible from the one that holds `offset`, for descriptions of lag.
  // It does not wait for repairs. From the stable offset on, it returns committed batches as they
  // are stored. Calls `fetched` on this loop, possibly immediately. For a tiered offset, it returns
  // a placeholder, so that monitoring downloads no messages.
  void peek(Offset offset, std::size_t max_bytes, Fetched fetched);
  // Estimates the bytes that are stored from `offset` to the end, for descriptions of lag. Calls
  // `found` on this loop, perhaps immediately.
  void bytes_from(Offset offset, std::function<void(Result<std::uint64_t>)> found);

  // Returns false unless the partition knows a transactional producer, or has read a batch of one.
  // A mirrored partition counts too, because it has gaps where its source had transactions.
  bool has_transactions() const;
  // Includes the skipped offsets that are committed.
  HiddenOffsets& hidden();
  // Only a main that serves knows them. Its internal log stores them.
  SkippedOffsets& skipped() { return skipped_; }
  // Counts the committed offsets that were not skipped.
  std::uint64_t stored_messages() const;
  Offset stable_offset() const;

  // ---- Batches as they are stored, including lost ones, from the one that holds `offset`. The
  // offset must be below the limit of the isolation level.

  // Returns at least one batch, or none if read_stored() has to be used.
  LogRun cached_stored(Offset offset, std::size_t max_bytes, Isolation isolation,
                       batch::Form form = batch::Form::kStored) const;
  // Reads from storage and ahead of the caller, and waits a moment for a repair if the first batch
  // is corrupt. Runs can be packed. Calls `done` on this loop, but never immediately.
  void read_stored(Offset offset, std::size_t max_bytes, Isolation isolation,
                   const ReadAheadOptions& options, RunRead done);
  struct ShortRead {
    PartitionReader* reader = nullptr;
    Offset offset = 0;  // not a tiered one
    std::size_t max_bytes = 0;
  };
  // Reads from several partitions of one loop in one task of the read pool, without reading ahead.
  // Calls `done` on that loop, but never immediately, with one run for each read. A run is empty if
  // read_stored() has to be used: after an error, if memory is short, or if the earlier runs were
  // much larger than requested.
  static void read_together(std::span<const ShortRead> reads, Isolation isolation,
                            std::move_only_function<void(std::vector<LogRun>)> done);
  // Estimates the size of the batches from `offset` to `end`, or to the first one in the cache.
  std::size_t estimate_uncached_bytes(Offset offset, Offset end) const;
  // The last batch that exceeded the limit of a fetch, so that later ones need not read it to know.
  struct LargeBatch {
    Offset offset = kNoOffset;  // that the fetch requested
    std::size_t bytes = 0;      // in Kafka's format
  };
  LargeBatch& large_batch() { return large_batch_; }
  ReadAhead& read_ahead() { return read_ahead_; }
  // Call it after stored batches were replaced. A reader that keeps batches compares rewrites().
  void log_rewritten() {
    read_ahead_.clear();
    ++rewrites_;
  }
  std::uint32_t rewrites() const { return rewrites_; }
  TieredReads& tiered() { return tiered_; }
  // Returns whether the view has a batch at `offset` that is not in memory.
  bool is_only_on_disk(Offset offset, LogView view) const;
  // Calls `watcher` once, when the committed offset advances or the partition stops serving.
  void watch(std::weak_ptr<CommitWatcher> watcher, std::uint32_t tag) {
    watches_.add(std::move(watcher), tag);
  }

 private:
  friend class ClientReads;
  friend class ReadAhead;
  friend class TieredReads;

  struct LogRead {
    std::shared_ptr<const PartitionLog> keep;
    Offset offset = 0;
    std::size_t max_bytes = 0;
    LogView view = LogView::kCommitted;
    RunRead done;
    SharedBytes cached{};  // if not empty, this batch is used and the log is not read
    // The stable offset before the read. The outcome of later transactions may not be stored yet.
    Offset stable = 0;
    std::size_t expansion = 1;  // how many times larger a conversion is expected to make it
    std::optional<MemoryCharge> room{};  // set once the read has waited for its turn
    bool met_transaction = false;
    std::optional<LogSource> source{};
  };

  // Returns nothing if storage must be read to tell.
  std::optional<bool> is_aborted(const SharedBytes& stored);
  batch::Runs cached_native_run(Offset offset, std::size_t max_bytes);
  SharedBytes view_of(const CachedBatch& cached, Offset offset);
  void read_native(Offset offset, std::size_t max_bytes, RunRead done);
  void convert_cached(const CachedBatch& cached, RunRead done);
  void read_stored_until(Offset offset, std::size_t max_bytes, LogView view,
                         const ReadAheadOptions& options, std::uint64_t heal_until_ms,
                         RunRead done);
  void read_again(Offset offset, std::size_t max_bytes, Fetched fetched, LogView view);
  // These call `done` on this loop, but never immediately, and keep the partition until then.
  void read_log(Offset offset, std::size_t max_bytes, LogView view, RunRead done,
                SharedBytes cached = {});
  LogRead prepare(Offset offset, std::size_t max_bytes, LogView view, RunRead done) const;
  void post_result(LogRun run, RunRead done);
  void submit(LogRead read);
  void read_in_pool(LogRead read);
  Result<LogRun> read_run(LogRead& read) const;
  void finish_run(const LogRead& read, LogRun& run);

  CoreLoop& loop_;
  const PartitionLog& partition_;
  const PartitionCore& core_;
  TailCache& cache_;
  ClientReads client_reads_;
  ReadAhead read_ahead_{loop_, *this};
  TieredReads tiered_{partition_, *this};
  HiddenOffsets hidden_;
  SkippedOffsets skipped_;
  LargeBatch large_batch_;
  bool met_transaction_ = false;
  CommitWatches watches_;
  std::uint32_t healing_waits_ = 0, rewrites_ = 0;
  NativeViews views_{cache_};
  std::size_t expansion_ = 1;  // of the last conversion; see NativeRun
  // The first offset of each cached batch that the read pool is converting, and the other readers
  // that wait for it.
  std::map<Offset, std::vector<std::move_only_function<void()>>> converting_;
};

}  // namespace andyx::server
