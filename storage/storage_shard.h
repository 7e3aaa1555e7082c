// The storage contract: logs (of whole record batches) and small state, in one shard that syncs as
// one. Two implementations: RocksDB (open_rocksdb_shard) and memory (open_memory_shard), one
// conformance test.
//
// Threads: every call may come from any thread; the groups of one log must come from one thread at
// a time, in order. WriteObserver is called on threads of the shard. Nothing here waits for
// the disk except reads, sync_now and close.
//
// Logs are named by a 32-bit LogId that the caller chooses; a log exists from its first append
// until it is dropped. Its batches follow each other without gaps, but for what the disk has lost
// (LostStretch), until that is restored. The shard knows record batch headers (offsets, append
// times, checksum) and nothing of their records; it knows nothing of partitions or subscriptions.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/base/work_progress.h"
#include "protocol/batch/runs.h"
#include "storage/format.h"
#include "storage/key_index.h"

namespace andyx::storage {

class BackgroundBudget;

using LogId = std::uint32_t;

struct LogAppend {
  LogId log = 0;
  SharedBytes
      batch;  // one whole record batch, server fields patched: base_offset == end of the log
};

enum class Table : std::uint8_t { kMeta = 0, kCursor = 1 };

struct StatePut {
  Table table = Table::kMeta;
  std::string key;
  std::optional<std::string> value;  // nothing: delete
};

// All of a group becomes durable together, or none of it does.
struct WriteGroup {
  std::vector<LogAppend> appends;
  std::vector<StatePut> puts;
  std::uint64_t token = 0;  // the caller's; comes back in WriteResult
  // Small writes that answer consumers or free space: taken while the disk is nearly full, until
  // half of the reserve is gone too. Groups without appends always count as such.
  bool may_use_reserve = false;
  bool is_streamed = false;  // see ShardOptions::stream_interval_us
};

struct WriteResult {
  std::uint64_t token = 0;
  ErrorCode error =
      ErrorCode::kOk;  // kOk: durable. kDiskFull: not written. kStorageFailed: maybe written.
  std::uint32_t paced_us = 0;  // how long the group has waited because syncs are paced
  bool polling_pays = true;    // for the next write, as poll_gain.h describes
};

class WriteObserver {
 public:
  virtual ~WriteObserver() = default;
  // In the order of submission for each observer; on one of the shard's threads at a time; must not
  // block.
  virtual void on_written(std::vector<WriteResult> results) = 0;
};

struct LogState {
  Offset start_offset = 0;  // the first that may be read
  Offset end_offset = 0;    // one past the last durable
  MainEpoch last_epoch = 0;
  TimeUs last_append_time_us = 0;
  std::uint64_t bytes = 0;  // live, estimate
};

// A stretch of a log that cannot be read: its bytes are damaged, or gone. Its offsets are never
// given again. Who has it elsewhere restores it; who knows that nobody has fills it with batches
// that say so (protocol/batch/lost_batch.h).
struct LostStretch {
  LogId log = 0;
  Offset from = 0, to = 0;  // [from, to)
  // They fit in its place; epoch 0: not known.
  MainEpoch epoch = 0;
  TimeUs append_time_us = 0;

  bool operator==(const LostStretch&) const = default;
};

inline constexpr TimeUs kUnknownMaxTime = std::numeric_limits<TimeUs>::max();

// A stretch of whole batches, with an upper bound for the times that their producers gave them.
struct TimedStretch {
  Offset from = 0, to = 0;  // [from, to)
  TimeUs max_time_us = kUnknownMaxTime;
  std::uint64_t bytes = 0;
  bool is_summary = false;  // producer_times() for its offsets returns shorter stretches
};

// Contiguous batches that take the place of all stored batches with the same offsets.
struct Replacement {
  LogId log = 0;
  std::vector<SharedBytes> batches{};
  std::vector<StatePut> puts{};
};

struct CutTail {  // what a truncation cut, saved aside
  LogId log = 0;
  Offset from = 0, to = 0;  // [from, to)
  std::uint64_t bytes = 0;
  std::string saved_as;  // a file in the data directory's `cut/`
};

// Erasure removes deleted batches from all files. Its passes are numbered from 1 each time the
// shard is opened, and the byte counts also start then.
struct ErasureStatus {
  std::uint64_t started_passes = 0, ended_passes = 0;
  std::uint32_t done_generations = 0, total_generations = 0;  // of the latest pass
  std::uint64_t freed_bytes = 0;                              // returned to the file system
  std::uint64_t written_bytes = 0;  // pages that were partly zeroed, and batches that were copied
  TimeUs erased_until_us = 0;       // when the last successful pass started; 0 if there was none
  std::string error{};              // why the last pass that ended is incomplete
};

// Why the sorter makes no progress although it has work. Unsorted batches are only slower to read.
enum class SortStall : std::uint8_t { kNone, kNoRoom, kCorruptIndex, kBlocked, kGaveUp };

struct SortingStatus {
  SortStall stall = SortStall::kNone;
  std::uint64_t abandoned_plans = 0;  // since the shard was opened
  std::string error{};                // why the last of them was abandoned
  bool is_behind = false;             // Many generations have been waiting for a long time.
};

struct ReclaimStatus {
  static constexpr WorkLimits kLimits{.failing_ms = 30'000, .waiting_ms = 600'000};

  std::uint64_t stalled_ms = 0;  // see WorkProgress
  std::string error{};
};

struct ShardStatus {
  std::string state;  // "serving", "disk full", "failed: …"
  ErrorCode error = ErrorCode::kOk;
  bool fsync = true;
  std::uint32_t generation = 0;
  std::uint32_t unflushed_generations = 0;
  std::uint64_t written_bytes = 0;     // of batches, since open
  std::uint64_t reads = 0;             // calls that looked for data or state, since open
  std::uint64_t read_throttle_us = 0;  // the sum of the waits in read_for_consumer(), since open
  std::uint64_t copied_bytes = 0;      // moved out of mostly dead generations, since open
  std::uint64_t sorted_bytes = 0;      // rewritten in the order of their logs, since open
  std::uint64_t sort_errors = 0;
  std::uint64_t disk_bytes = 0;
  std::uint64_t free_bytes = 0;
  std::uint64_t syncs = 0;
  std::uint64_t paced_syncs = 0;
  std::uint64_t last_sync_us = 0;
  std::uint64_t sync_running_us = 0;  // how long the present write+sync has been under way; 0: none
  std::uint64_t queued_bytes = 0;
  bool crc32c_hardware = false;
  std::uint64_t crc32c_calls = 0;
  std::uint32_t lost_stretches = 0;  // as lost() has them now
  std::uint64_t lost_changes = 0;    // rises whenever lost() answers something else
  std::uint64_t mended_files = 0;    // of the database, from their second copies, since open
  TimeUs scrubbed_us = 0;            // when all that is stored was last read through; 0: not yet
  std::uint32_t sealed_generations = 0;
  std::uint32_t unsorted_generations = 0;  // that the sorter has yet to examine or to sort
  bool index_on_disk = false;              // false while a full disk keeps the log index in memory
  std::uint64_t index_reads = 0;           // index rows that were read, since open
  std::uint64_t index_cache_bytes = 0;
  ErasureStatus erasure{};
  SortingStatus sorting{};
  ReclaimStatus reclaiming{};
};

class StorageShard {
 public:
  virtual ~StorageShard() = default;

  // Queues a group. kOverloaded when the queue is over its bound, kDiskFull / kStorageFailed while
  // that lasts: nothing was written then and the observer is not called. The observer must outlive
  // its results.
  virtual Status submit(WriteGroup group, WriteObserver& observer) = 0;

  // Batches from the one that holds `from` on, until max_bytes (at least one where there is one),
  // durable ones only. Empty at the end of the log. They end before a lost stretch. kCorrupt:
  // `from` lies in one; Error::go_on_at is its end. A batch whose checksum or contiguity fails is
  // never returned: it is lost from then on. kOffsetOutOfRange (before start or after end). While
  // batches are moved it may give fewer, or kOverloaded. Blocks on the disk: not on a loop.
  virtual Result<batch::Runs> read(LogId log, Offset from, std::size_t max_bytes) = 0;
  // Works like read(), but is throttled while it slows commits down, and can then return less. It
  // may ignore batch::Form::kPacked.
  virtual Result<batch::Runs> read_for_consumer(LogId log, Offset from, std::size_t max_bytes,
                                                batch::Form /*form*/) {
    return read(log, from, max_bytes);
  }
  // Works like read(), for work that no client waits for. It is no reason to cache later writes.
  virtual Result<batch::Runs> read_in_background(LogId log, Offset from, std::size_t max_bytes) {
    return read(log, from, max_bytes);
  }

  // Offset of the first batch whose append time is >= time_us (its base offset; end_offset when
  // none). Blocks.
  //
  // A time after `future_us` comes from a wrong clock. Such a batch counts as being as old as the
  // next batch that has a valid time, if there is one.
  virtual Result<Offset> find_time(LogId log, TimeUs time_us, TimeUs future_us = INT64_MAX) = 0;

  // Returns stretches that cover the readable batches in [from, to), in order. Their number is
  // logarithmic in the length of the range. The first and the last may reach beyond the range or
  // below the start, but a summary never does. Blocks.
  virtual Result<std::vector<TimedStretch>> producer_times(LogId log, Offset from, Offset to) = 0;

  // Retention by size: what has to go so that at most max_bytes are left. Exact. Blocks.
  struct Sized {
    Offset from = 0;          // a batch boundary, or the start; never past the newest batch
    std::uint64_t bytes = 0;  // of the batches from there to the end
  };
  virtual Result<Sized> find_size(LogId log, std::uint64_t max_bytes) = 0;
  // Bytes of the batches from `from` to the end; within a stretch of 4 MiB an estimate.
  // kOffsetOutOfRange (before start or after end). Blocks.
  virtual Result<std::uint64_t> bytes_from(LogId log, Offset from) = 0;
  // Returns the exact size of the batches that end after the start and not after `to`. Blocks.
  virtual Result<std::uint64_t> bytes_below(LogId log, Offset to) = 0;

  // All lost stretches that are known, by log and offset, as far as they reach above the start.
  virtual std::vector<LostStretch> lost() const = 0;
  // Reads a lost range again, from the disk. Returns the batches from `from` on if they are intact
  // after all; they stay lost until restore(). kCorrupt confirms the loss, and kDataLoss means that
  // their file is missing. Both apply up to Error::go_on_at, or to the whole range if that is 0.
  // After any other error, nothing is known. It also reads the bytes that lost batches have
  // replaced (lost_originals.h). Blocks.
  virtual Result<std::vector<SharedBytes>> read_lost(LogId /*log*/, Offset /*from*/,
                                                     std::size_t /*max_bytes*/) {
    return fail(ErrorCode::kCorrupt, "this shard keeps nothing of a lost range");
  }
  // Puts whole batches, without gaps between them, in the place of what is lost of the log; none
  // may reach beyond one lost stretch. kBadArgument where nothing is lost. Durable when it returns.
  // Blocks.
  virtual Status restore(LogId log, std::vector<SharedBytes> batches) = 0;
  // Replaces durable batches and writes the puts, atomically; durable when it returns. The range
  // must begin and end at batch boundaries (kBadArgument), be in the log (kOffsetOutOfRange), and
  // be intact (kCorrupt). Only the first batch, and a lost batch before it, may begin below the
  // start. A concurrent read returns old batches or new ones. Blocks.
  //
  // kOverloaded means that the space of earlier replacements must be freed first, so retry shortly.
  // If `cancelled` is set before a call of truncate(), reset_log() or restore(), the replacement
  // either precedes that call or fails with kShuttingDown.
  virtual Status replace(Replacement replacement, const std::atomic<bool>& cancelled) = 0;

  virtual std::optional<LogState> log_state(LogId log) const = 0;  // nothing: no such log
  virtual std::vector<LogId> logs() const = 0;

  // Advances the start (retention, trimming); never back. Durable soon; readers see it at once.
  // Space comes back in whole generations. kOffsetOutOfRange past the end.
  virtual Status advance_start(LogId log, Offset new_start) = 0;
  // Removes a log and all its space, in time. Its id may not be used again.
  virtual Status drop_log(LogId log) = 0;
  // Cuts everything from `from` on (a batch boundary, or the start of the log), durable when it
  // returns. Only while nothing
  // of this log is in flight. The cut tail is saved aside first. Blocks.
  virtual Result<CutTail> truncate(LogId log, Offset from) = 0;
  // Throws away every batch of the log, which begins anew, empty, at `start`: with the next append.
  // `puts` go with it, all or nothing; durable when it returns. Nothing is saved aside. Only while
  // nothing of this log is in flight. A `start` above 0 creates a missing log. Blocks.
  virtual Status reset_log(LogId log, Offset start, std::vector<StatePut> puts) = 0;

  // Small state, as of the last durable group.
  virtual Result<std::optional<std::string>> get(Table table, std::string_view key) const = 0;
  // Keys that start with `prefix`, in order, until `visit` answers false.
  virtual Status scan(
      Table table, std::string_view prefix,
      const std::function<bool(std::string_view key, std::string_view value)>& visit) const = 0;

  // The same from the key `first` on, which starts with `prefix` or lies before all that do.
  virtual Status scan_from(
      Table table, std::string_view prefix, std::string_view first,
      const std::function<bool(std::string_view key, std::string_view value)>& visit) const = 0;

  // Changes the key index of a log as KeyIndexWrite describes, and returns the head that is then
  // stored. Dropping or resetting the log deletes its index. Blocks.
  virtual Result<KeyIndexHead> write_key_index(LogId log, KeyIndexWrite write) = 0;
  // Returns no rows if the log has no index. Blocks.
  virtual Result<KeyIndexRows> read_key_index(LogId log, KeyIndexRead read) = 0;

  // Makes the shard change to `format` soon, and before its next write. Does not block.
  virtual void upgrade_format(Format /*format*/) {}

  // Requests a pass that erases, without the usual pauses, everything that has been deleted so far.
  // Returns its number: it is over once ErasureStatus::ended_passes has reached that. Does not
  // block.
  virtual std::uint64_t start_erasure() { return 0; }

  virtual ShardStatus status() const = 0;

  // Drains the queue, syncs, marks a clean stop, closes. Idempotent; submit fails afterwards.
  virtual Status close() = 0;
};

struct ShardOptions {
  std::string directory;
  bool fsync = true;
  bool accept_data_loss = false;     // open although less was recovered than was acknowledged
  std::size_t generation_bytes = 0;  // 0: limits::kGenerationBytes
  std::size_t queue_bytes = 0;       // 0: limits::kStorageQueueBytes
  std::uint64_t min_free_bytes =
      0;  // appends are refused under this; 0: a default (512 MiB or 2 generations)
  // For so long the writer looks for more after a small round, before it sleeps; see
  // net::Loop::stay_awake.
  std::uint32_t busy_poll_us = 0;
  // After a small group commit of several messages, the next one waits until this much later.
  std::uint32_t sync_interval_us = 0;
  // A small group commit of only streamed groups starts at least this long after the previous one.
  std::uint32_t stream_interval_us = 0;
  std::shared_ptr<BackgroundBudget> background{};  // of the node; null: the shard has its own
  // In which all that is stored is read through once, to find damage.
  std::uint64_t scrub_period_ms = 7ull * 24 * 3'600 * 1'000;
  // Deleted batches are gone from all files after this time.
  std::uint64_t erase_within_ms = 30ULL * 24 * 3'600 * 1'000;
  std::size_t index_cache_bytes = std::size_t{32} << 20;  // for the blocks of all RocksDB tables
  std::uint64_t hung_sync_ms = 10'000;  // a read, write or sync that takes longer fences the shard
  bool direct_io = false;  // large rounds may go past the page cache; ask suits_direct_io()
  bool sorts_generations = true;
  std::uint64_t sort_patience_ms = 10'000;  // how long an obstacle lasts before it is a SortStall
  bool gives_up_wal = false;   // does only as much of accept_data_loss as avoids kDataLoss
  bool reclaims_space = true;  // false: no segment is changed or deleted
};

}  // namespace andyx::storage
