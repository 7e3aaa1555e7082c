// The one thread that writes to a shard's RocksDB. It drains the queue of groups into one
// WriteBatch, writes and syncs it, moves the watermark, publishes the ends of the logs and answers
// the observers: group commit comes by itself. It cuts generations and holds writes back while too
// many of them are unflushed.
//
// A large round of batches *overlaps* with the next: the WalSyncer's thread does its sync and what
// follows. Everything else waits until that has ended.
//
// run() and run_syncs() are the threads. submit, call, wake, flush_ended, running_us, abandon and
// stop come from any thread; the rest (marked) from tasks, which run on the writer thread between
// two rounds.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "storage/data_directory.h"
#include "storage/database.h"
#include "storage/log_table.h"
#include "storage/poll_gain.h"
#include "storage/rows.h"
#include "storage/shard_health.h"
#include "storage/wal_syncer.h"
#include "storage/watermark.h"

namespace andyx::storage {

struct WriterOptions {
  std::size_t generation_bytes = 0;
  std::size_t queue_bytes = 0;
  bool fsync = true;
  std::uint32_t busy_poll_us = 0, sync_interval_us = 0, stream_interval_us = 0;
  std::function<void()> on_sealed;  // is called on the writer thread after each rollover
};

struct WriterCounters {
  std::atomic<std::uint64_t> written_bytes{0};
  std::atomic<std::uint64_t> copied_bytes{0};  // to free space
  std::atomic<std::uint64_t> syncs{0}, paced_syncs{0};
  std::atomic<std::uint64_t> last_sync_us{0};
};

class ShardWriter {
 public:
  ShardWriter(DataDirectory& directory, Database& database, LogTable& table, Watermark& watermark,
              ShardHealth& health, const WriterOptions& options, const Round& round,
              RecentEnds ends);

  void run();        // until stop(), or abandoned
  void run_syncs();  // until run() has ended

  Status submit(QueuedGroup queued);
  // Raises the directory to at least `format` soon, and before the next write. Any thread.
  void upgrade_format(Format format);

  // Runs `task` on the writer thread between two rounds, and waits for it. The task must own what
  // it uses: when the writer hangs and is abandoned, this returns kStorageFailed and the task may
  // still run.
  using Task = std::function<Status()>;
  Status call(Task task);

  void wake();         // there are head changes to write
  void flush_ended();  // a memtable was flushed
  void stop();         // drains, cuts, flushes; then run() returns
  bool stopped() const { return stopped_.load(std::memory_order_acquire); }

  std::uint64_t running_us() const;  // of the present write; 0: none
  std::uint64_t waiting_us() const;  // of the present wait for a flush, that makes room; 0: none
  // For a writer that hangs: answers everything in flight and queued with kStorageFailed on this
  // thread. The shard must be fenced before. Whatever the writer does later is ignored.
  void abandon();

  std::size_t queued_bytes() const;
  const WriterCounters& counters() const { return counters_; }
  void count_copied(std::uint64_t bytes) { counters_.copied_bytes += bytes; }

  // --- from tasks
  // Writes `batch` as a round of its own, synced, which adds and removes so much in the open
  // generation. The shard is fenced when it fails.
  Status commit_task(RoundBatch& batch, GenerationDelta delta);
  Generation open_generation() const { return round_.generation; }
  void end_moved(LogId log, Offset end) { ends_.moved(log, end, round_.number + 1); }  // by a cut
  // Seals what is open, where that is worth it: its space cannot come back before.
  // Returns false if that must be tried again, for example because earlier flushes have not ended.
  bool cut_early();
  // Does the same if any batch has been written to the open generation.
  bool cut_unless_empty() { return placed_bytes_ == 0 || try_cut(); }
  bool cut_if_flushed() { return database_.unflushed_memtables() == 0 && try_cut(); }

 private:
  void drain();
  bool take(std::vector<QueuedGroup>& groups,
            std::vector<std::shared_ptr<std::function<void()>>>& tasks);
  void poll_for_work();
  void wait_for_streams(std::unique_lock<std::mutex>& lock);
  void write_round(std::vector<QueuedGroup>& groups);
  bool may_sync_later(const std::vector<QueuedGroup>& groups) const;
  std::uint64_t put_groups(const std::vector<QueuedGroup>& groups);
  void put_changes();
  Status commit_changes();
  void commit_overlapping(std::vector<QueuedGroup> groups, std::uint64_t bytes);
  bool wait_for_sync();
  Status commit_batches();
  Status commit(RoundBatch& batch, bool sync);
  rocksdb::Status write(RoundBatch& batch, bool sync);
  Mark next_mark(bool is_synced) const;
  Status mark(const rocksdb::Status& written, const Mark& next, const RecentEnds& ends,
              std::int64_t started_us);
  void conclude(const Status& committed, const std::vector<QueuedGroup>& groups,
                std::uint64_t bytes);
  Sealed sealed() const;
  bool next_generation(const std::vector<CutLog>& logs, RoundBatch& batch, bool sync);
  Status commit_with_index(RoundBatch& batch, bool sync);
  void answer(bool written, const std::vector<QueuedGroup>& groups);
  bool generation_full() const { return open_bytes_ >= options_.generation_bytes; }
  void wait_for_room();
  bool try_cut();
  void finish();

  DataDirectory& directory_;
  Database& database_;
  WalSyncer& syncer_;
  LogTable& table_;
  Watermark& watermark_;
  ShardHealth& health_;
  const WriterOptions options_;
  WriterCounters counters_;

  mutable std::mutex queue_mutex_;
  std::condition_variable wake_;
  std::deque<QueuedGroup> queue_;
  std::deque<std::pair<WriteObserver*, std::uint64_t>> unanswered_;  // tokens; queued or in flight
  std::vector<std::shared_ptr<std::function<void()>>> tasks_;
  std::size_t queued_bytes_ = 0;
  std::size_t urgent_groups_ = 0;  // in the queue, that are not streamed
  bool is_pacing_ = false;         // the writer is in wait_for_streams()
  bool stopping_ = false;
  bool changes_noted_ = false;
  std::uint64_t flushes_ended_ = 0;
  std::atomic<bool> work_came_{false};  // since take(); written under the mutex

  std::mutex answer_mutex_;  // keeps answers in order; taken before the queue's
  std::atomic<bool> abandoned_{false};

  std::atomic<std::int64_t> running_since_us_{0};
  std::atomic<std::int64_t> waiting_since_us_{0};
  std::atomic<bool> stopped_{false};
  std::atomic<Format> wanted_format_{Format::kOldestWritten};

  // The writer thread's own.
  bool small_round_ = false;                                // the one just written
  std::chrono::steady_clock::time_point next_changes_;      // may be written without anything else
  std::chrono::steady_clock::time_point next_small_round_;  // see ShardOptions::sync_interval_us
  std::chrono::steady_clock::time_point next_streamed_round_;
  std::int64_t paced_until_us_ = 0;  // the end of the last wait for either of these two times
  bool is_streamed_round_ = false;   // the last one that take() has returned
  PollGain poll_gain_{options_.busy_poll_us};
  Round round_;
  RecentEnds ends_;
  std::size_t open_bytes_ = 0;      // of the WAL that the open generation takes
  std::uint64_t placed_bytes_ = 0;  // of all batches in its files, including deleted ones
  // That hold the open generation, and how long the last one is at least; 0: it is empty.
  FileNumber first_file_ = 0, last_file_ = 0;
  std::uint64_t last_file_bytes_ = 0;
  std::vector<std::pair<BatchKey, ByteSpan>> sorted_;  // keeps its capacity between rounds
  RoundBatch batch_;
};

}  // namespace andyx::storage
