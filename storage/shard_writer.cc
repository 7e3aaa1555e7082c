#include "storage/shard_writer.h"

#include <rocksdb/db.h>
#include <rocksdb/perf_level.h>
#include <sched.h>

#include <algorithm>
#include <cassert>
#include <chrono>
#include <future>
#include <utility>

#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "storage/files/wal_layout.h"
#include "storage/rocksdb_error.h"
#include "storage/steady_time.h"

namespace andyx::storage {
namespace {

constexpr std::size_t kRoundBytes = 4 << 20;      // of one WriteBatch, unless one group has more
constexpr std::size_t kRoundOverheadBytes = 192;  // the round's row in a memtable
constexpr std::size_t kBusyPollBytes = 8 << 10;   // after a larger round, throughput counts
constexpr std::size_t kBusyPollBatches = 8;       // likewise
constexpr std::size_t kEarlyCutBytes = 1 << 20;
// Less is written in a moment: it is better synced together with what comes until then.
constexpr std::size_t kOverlapBytes = 512 << 10;
constexpr std::size_t kUnpacedRoundBytes = 64 << 10;  // more is worth a sync at any time
constexpr int kPlaceAttempts = 3;
constexpr std::chrono::milliseconds kChangesPause{20};
constexpr std::chrono::milliseconds kRetryPause{20};
constexpr std::chrono::milliseconds kAbandonedCheck{50};

std::uint64_t us_since(std::int64_t since) {
  return since == 0 ? 0
                    : static_cast<std::uint64_t>(std::max<std::int64_t>(1, steady_us() - since));
}

// Table::kMeta is synced even if fsync is off: a node cannot start without its identity, and must
// not reuse the ids that it has recorded there.
bool has_metadata(const QueuedGroup& queued) {
  return std::ranges::count(queued.group.puts, Table::kMeta, &StatePut::table) > 0;
}

ReadPace::Duration due_time(const QueuedGroup& queued) {
  return ReadPace::Duration(queued.submitted_us + queued.paced_us);
}

}  // namespace

ShardWriter::ShardWriter(DataDirectory& directory, Database& database, LogTable& table,
                         Watermark& watermark, ShardHealth& health, const WriterOptions& options,
                         const Round& round, RecentEnds ends)
    : directory_(directory),
      database_(database),
      syncer_(database.segments().syncer()),
      table_(table),
      watermark_(watermark),
      health_(health),
      options_(options),
      round_(round),
      ends_(std::move(ends)) {}

Status ShardWriter::submit(QueuedGroup queued) {
  queued.submitted_us = steady_us();
  std::unique_lock lock(queue_mutex_);
  if (stopping_) return fail(ErrorCode::kShuttingDown, "the storage shard is closed");
  if (Status healthy = health_.check(); !healthy) return healthy;
  if (queued_bytes_ != 0 && queued_bytes_ + queued.charged_bytes > options_.queue_bytes) {
    return fail(ErrorCode::kOverloaded,
                "the storage write queue is full (" + std::to_string(queued_bytes_) + " bytes)");
  }
  if (Status reserved = table_.reserve(queued); !reserved) return reserved;
  const std::size_t before = std::exchange(queued_bytes_, queued_bytes_ + queued.charged_bytes);
  unanswered_.emplace_back(queued.observer, queued.group.token);
  const bool is_urgent = !queued.group.is_streamed;
  urgent_groups_ += is_urgent ? 1 : 0;
  queue_.push_back(std::move(queued));
  const auto reaches = [&](std::size_t bytes) { return before < bytes && queued_bytes_ >= bytes; };
  const bool wakes = is_pacing_
                         ? is_urgent || reaches(kUnpacedRoundBytes)
                         : queue_.size() == 1 || reaches(kOverlapBytes) ||
                               (options_.sync_interval_us != 0 && reaches(kUnpacedRoundBytes));
  work_came_ = true;
  lock.unlock();  // else the writer wakes up only to wait for it
  if (wakes) wake_.notify_all();
  return {};
}

void ShardWriter::upgrade_format(Format format) {
  for (Format wanted = wanted_format_; wanted < format;)
    if (wanted_format_.compare_exchange_weak(wanted, format)) return wake();
}

Status ShardWriter::call(Task task) {
  const auto promise = std::make_shared<std::promise<Status>>();
  std::future<Status> done = promise->get_future();
  {
    const std::lock_guard lock(queue_mutex_);
    if (stopping_) return fail(ErrorCode::kShuttingDown, "the storage shard is closed");
    if (Status healthy = health_.check(); !healthy) return healthy;
    tasks_.push_back(
        std::make_shared<std::function<void()>>([this, promise, task = std::move(task)] {
          Status healthy = health_.check();
          promise->set_value(healthy ? task() : healthy);
        }));
    work_came_ = true;
    wake_.notify_all();
  }
  while (done.wait_for(kAbandonedCheck) != std::future_status::ready) {
    if (abandoned_) return health_.check();
  }
  return done.get();
}

void ShardWriter::wake() {
  const std::lock_guard lock(queue_mutex_);
  work_came_ = changes_noted_ = true;
  wake_.notify_all();
}

void ShardWriter::flush_ended() {
  const std::lock_guard lock(queue_mutex_);
  ++flushes_ended_;
  wake_.notify_all();
}

void ShardWriter::stop() {
  const std::lock_guard lock(queue_mutex_);
  work_came_ = stopping_ = true;
  wake_.notify_all();
}

std::size_t ShardWriter::queued_bytes() const {
  const std::lock_guard lock(queue_mutex_);
  return queued_bytes_;
}

std::uint64_t ShardWriter::running_us() const {
  return std::max(us_since(running_since_us_), us_since(syncer_.since_us()));
}

std::uint64_t ShardWriter::waiting_us() const { return us_since(waiting_since_us_); }

void ShardWriter::run() {
  rocksdb::SetPerfLevel(rocksdb::kDisable);  // else this thread counts every key comparison
  drain();
  if (wait_for_sync()) finish();
  syncer_.stop();
  stopped_.store(true, std::memory_order_release);
}

void ShardWriter::run_syncs() {
  syncer_.run([this] {
    const std::lock_guard lock(queue_mutex_);
    if (!queue_.empty()) wake_.notify_all();
  });
}

// False: the shard is fenced.
bool ShardWriter::wait_for_sync() { return syncer_.wait().ok() && !health_.fenced(); }

void ShardWriter::drain() {
  std::vector<QueuedGroup> groups;
  std::vector<std::shared_ptr<std::function<void()>>> tasks;
  while (take(groups, tasks)) {
    if (generation_full() && !health_.fenced()) wait_for_room();
    if (!groups.empty() || table_.has_changes()) write_round(groups);
    if (!groups.empty()) poll_gain_.commit_ended(steady_us());
    groups.clear();
    // An idle disk needs the format too. If this fails, the next write repeats and reports it.
    if (!health_.fenced()) static_cast<void>(directory_.raise_format(wanted_format_));
    if (!tasks.empty()) wait_for_sync();
    for (const auto& task : tasks) (*task)();
    tasks.clear();
    // No further write may come that would retry a postponed rollover.
    if (generation_full() && !health_.fenced()) wait_for_room();
    if (abandoned_) return;
  }
}

// After a small round the next one comes soon, if its client waits for each: sooner than a thread
// that sleeps is woken up.
void ShardWriter::poll_for_work() {
  if (!std::exchange(small_round_, false) || options_.busy_poll_us == 0 || !poll_gain_.pays())
    return;
  const std::int64_t until = steady_us() + options_.busy_poll_us;
  while (!work_came_.load(std::memory_order_acquire) && steady_us() < until) sched_yield();
}

// Streamed groups do not wake the writer meanwhile.
void ShardWriter::wait_for_streams(std::unique_lock<std::mutex>& lock) {
  if (std::chrono::steady_clock::now() >= next_streamed_round_) return;
  is_pacing_ = true;
  wake_.wait_until(lock, next_streamed_round_, [this] {
    return stopping_ || urgent_groups_ > 0 || !tasks_.empty() ||
           queued_bytes_ >= kUnpacedRoundBytes;
  });
  is_pacing_ = false;
  paced_until_us_ = steady_us();
}

// False: stop. What is queued is drained first.
bool ShardWriter::take(std::vector<QueuedGroup>& groups,
                       std::vector<std::shared_ptr<std::function<void()>>>& tasks) {
  poll_for_work();
  std::unique_lock lock(queue_mutex_);
  work_came_ = false;
  const auto is_awaited = [this] {
    const bool enough = syncer_.busy() ? queued_bytes_ >= kOverlapBytes : !queue_.empty();
    return stopping_ || enough || !tasks_.empty();
  };
  if (is_streamed_round_) wait_for_streams(lock);
  wake_.wait(lock, [&] { return is_awaited() || changes_noted_; });
  // Retention and deletions change thousands of logs in a row, which must not cost a sync each.
  if (!wake_.wait_until(lock, next_changes_, is_awaited))
    next_changes_ = std::chrono::steady_clock::now() + kChangesPause;
  const auto not_before = std::exchange(next_small_round_, {});
  const bool is_early = std::chrono::steady_clock::now() < not_before;
  if (is_early) {
    wake_.wait_until(lock, not_before,
                     [this] { return stopping_ || queued_bytes_ >= kUnpacedRoundBytes; });
    paced_until_us_ = steady_us();
  }
  if (!queue_.empty()) wait_for_streams(lock);
  if (queue_.empty() && tasks_.empty() && !changes_noted_) return false;
  const bool paces_streams = options_.fsync && options_.stream_interval_us != 0;
  is_streamed_round_ = paces_streams && !queue_.empty() && urgent_groups_ == 0;
  if (paces_streams && !queue_.empty()) {
    next_streamed_round_ =
        std::chrono::steady_clock::now() + std::chrono::microseconds(options_.stream_interval_us);
  }
  if (!queue_.empty()) {
    counters_.paced_syncs += is_streamed_round_ || is_early ? 1 : 0;
    poll_gain_.count_write(queue_.front().submitted_us);
  }
  changes_noted_ = false;
  std::size_t bytes = 0;
  while (!queue_.empty() && (bytes == 0 || bytes + queue_.front().charged_bytes <= kRoundBytes)) {
    bytes += queue_.front().charged_bytes;
    urgent_groups_ -= queue_.front().group.is_streamed ? 0 : 1;
    queue_.front().paced_us = static_cast<std::uint32_t>(
        std::clamp<std::int64_t>(paced_until_us_ - queue_.front().submitted_us, 0, UINT32_MAX));
    queue_.front().polling_pays = poll_gain_.pays();
    groups.push_back(std::move(queue_.front()));
    queue_.pop_front();
  }
  queued_bytes_ -= bytes;
  tasks.swap(tasks_);
  return true;
}

void ShardWriter::write_round(std::vector<QueuedGroup>& groups) {
  std::size_t charged_bytes = 0;
  for (const QueuedGroup& queued : groups) charged_bytes += queued.charged_bytes;
  const bool syncs_later = may_sync_later(groups);
  const bool overlaps = syncs_later && charged_bytes >= kOverlapBytes;
  if (!overlaps && !wait_for_sync()) return answer(false, groups);
  if (!groups.empty()) database_.segments().read_pace().begin_commit(due_time(groups.front()));
  table_.skip_dropped(groups);
  batch_.clear();
  const std::uint64_t bytes = put_groups(groups);
  // Zeros would shorten a sync that is paced anyway, and would double its bytes.
  if (is_streamed_round_ || next_small_round_ != std::chrono::steady_clock::time_point())
    syncer_.skip_zeros();
  if (overlaps) return commit_overlapping(std::exchange(groups, {}), bytes);
  if (syncs_later) return conclude(commit_batches(), groups, bytes);
  put_changes();
  conclude(commit(batch_, options_.fsync || std::ranges::any_of(groups, has_metadata)), groups,
           bytes);
}

// Returns whether the sync may follow RocksDB's write, instead of being a part of it. That is safe
// only for batches, because other rows can be read as soon as they are written.
bool ShardWriter::may_sync_later(const std::vector<QueuedGroup>& groups) const {
  const auto has_rows = [](const QueuedGroup& queued) { return !queued.group.puts.empty(); };
  return options_.fsync && std::ranges::none_of(groups, has_rows) && !table_.has_changes() &&
         !health_.fenced() && syncer_.file_is_durable();
}

// The bytes of their batches.
std::uint64_t ShardWriter::put_groups(const std::vector<QueuedGroup>& groups) {
  RowWriter rows(database_, batch_);
  open_bytes_ += kRoundOverheadBytes;
  const std::uint64_t batches_before = round_.total_batches;
  std::uint64_t written = 0, messages = 0;
  for (const QueuedGroup& queued : groups) {
    for (std::size_t i = 0; i < queued.infos.size(); ++i) {
      const AppendInfo& info = queued.infos[i];
      if (info.size_bytes == 0) continue;
      const LogAppend& append = queued.group.appends[i];
      sorted_.push_back({{round_.generation, append.log, info.last()}, append.batch.span()});
      ends_.moved(append.log, info.end, round_.number + 1);
      written += info.size_bytes;
      if (!queued.group.may_use_reserve) messages += info.end - info.base;  // no acknowledgements
      ++round_.generation_batches;
      ++round_.total_batches;
    }
    for (const StatePut& put : queued.group.puts) rows.put_state(put);
    open_bytes_ += queued.charged_bytes;
  }
  // The batches of a log become neighbors, which one read or one hole can cover.
  std::ranges::sort(sorted_, {}, [](const auto& batch) {
    return std::pair(batch.first.log, batch.first.last_offset);
  });
  for (const auto& [key, bytes] : sorted_) rows.put_batch(key, bytes);
  sorted_.clear();
  small_round_ = written != 0 && written <= kBusyPollBytes &&
                 round_.total_batches - batches_before <= kBusyPollBatches;
  if (options_.fsync && options_.sync_interval_us != 0 && messages > 1 &&
      written < kUnpacedRoundBytes) {
    next_small_round_ =
        std::chrono::steady_clock::now() + std::chrono::microseconds(options_.sync_interval_us);
    small_round_ = false;
  }
  if (is_streamed_round_) small_round_ = false;
  round_.generation_bytes += written;
  round_.total_bytes += written;
  return written;
}

void ShardWriter::put_changes() {
  RowWriter rows(database_, batch_);
  for (const HeadChange& change : table_.take_changes()) {
    rows.put_change(change, round_.generation);
    if (change.dropped) ends_.forget(change.log);
    open_bytes_ += kRoundOverheadBytes;
  }
  for (const auto& [log, lost] : table_.take_lost_changes()) {
    rows.put_lost(log, lost);
    open_bytes_ += kRoundOverheadBytes;
  }
}

// A drop takes effect in memory at any moment, and a rollover or a task then leaves the log out.
// The drop must be stored before their rows, or the log could return damaged after a crash.
Status ShardWriter::commit_changes() {
  if (!table_.has_changes()) return {};
  batch_.clear();
  put_changes();
  return commit(batch_, options_.fsync);
}

void ShardWriter::commit_overlapping(std::vector<QueuedGroup> groups, std::uint64_t bytes) {
  running_since_us_.store(steady_us(), std::memory_order_release);
  const auto written = write(batch_, false);
  running_since_us_.store(0, std::memory_order_release);
  if (!written.ok()) {
    health_.fence("a write failed: " + written.ToString());
    wait_for_sync();  // answers keep their order
    return answer(false, groups);
  }
  syncer_.sync([this, groups = std::move(groups), bytes, next = next_mark(true),
                ends = ends_](const rocksdb::IOStatus& synced) {
    conclude(mark(synced, next, ends, syncer_.since_us()), groups, bytes);
  });
  ends_.marked();
}

// The disk writes the record while RocksDB updates its memtable.
Status ShardWriter::commit_batches() {
  const std::int64_t started = steady_us();
  running_since_us_.store(started, std::memory_order_release);
  rocksdb::Status written = write(batch_, false);
  if (written.ok()) written = syncer_.sync_on_this_thread();
  Status marked = mark(written, next_mark(true), ends_, started);
  ends_.marked();
  running_since_us_.store(0, std::memory_order_release);
  return marked;
}

// Every other write, while no round is being synced.
Status ShardWriter::commit(RoundBatch& batch, bool sync) {
  assert(!syncer_.busy());
  const std::int64_t started = steady_us();
  running_since_us_.store(started, std::memory_order_release);
  const auto written = write(batch, sync);
  Status marked = mark(written, next_mark(sync), ends_, started);
  ends_.marked();
  running_since_us_.store(0, std::memory_order_release);
  if (sync) syncer_.file_became_durable();
  return marked;
}

// Returns the mark for the record that has just been written.
Mark ShardWriter::next_mark(bool is_synced) const {
  const Segments::Tail tail = is_synced ? database_.segments().tail() : Segments::Tail{};
  return {.round = round_, .fsync = options_.fsync, .wal = {tail.file, tail.bytes}};
}

// Moves the watermark once the WAL is synced.
Status ShardWriter::mark(const rocksdb::Status& written, const Mark& next, const RecentEnds& ends,
                         std::int64_t started_us) {
  if (!written.ok()) {
    health_.fence("a write failed: " + written.ToString());
    return health_.check();
  }
  if (Status marked = watermark_.publish(next, ends); !marked) {
    health_.fence(marked.error().message);
    return health_.check();
  }
  ++counters_.syncs;
  counters_.last_sync_us = static_cast<std::uint64_t>(steady_us() - started_us);
  return health_.check();  // fenced meanwhile, as hung: nothing that it wrote counts
}

void ShardWriter::conclude(const Status& committed, const std::vector<QueuedGroup>& groups,
                           std::uint64_t bytes) {
  if (committed) {
    counters_.written_bytes += bytes;
    if (!groups.empty()) {
      const ReadPace::Duration now(steady_us());
      database_.segments().read_pace().count_commit(now - due_time(groups.front()), bytes, now);
    }
    table_.publish_appends(groups);
  }
  answer(committed.has_value(), groups);
}

// The rows of batches say where in the WAL they lie, in the very record that holds them: nobody
// else writes to it, so the record begins where the file ends. Should RocksDB have begun another
// file with this write, it is all written once more; the rows of the second time replace those of
// the first.
rocksdb::Status ShardWriter::write(RoundBatch& batch, bool sync) {
  if (const Status upgraded = directory_.raise_format(wanted_format_); !upgraded)
    return rocksdb::Status::IOError(upgraded.error().message);
  ++round_.number;
  RowWriter(database_, batch).put_round(round_);
  rocksdb::WriteOptions options;
  options.sync = sync;
  if (batch.placed.empty()) {
    syncer_.begin_record(std::nullopt);
    return database_.db().Write(options, &batch.rows);
  }
  Segments& segments = database_.segments();
  for (int attempt = 0; attempt < kPlaceAttempts; ++attempt) {
    const Segments::Tail tail = segments.tail();
    const std::uint64_t record = wal::record_begin(tail.bytes);
    RowWriter(database_, batch).put_places(tail.file, record);
    const Segments::Tail expected{tail.file, wal::record_end(record, batch.rows.GetDataSize())};
    if (first_file_ == 0) segments.open_generation_begins_in(first_file_ = tail.file);
    if (options_.fsync && !sync && !syncer_.busy()) syncer_.start_writeback_at(expected.bytes);
    if (options_.fsync) segments.begin_record(expected, batch.placed.size());
    const auto written = database_.db().Write(options, &batch.rows);
    for (const RoundBatch::Placed& placed : batch.placed) placed_bytes_ += placed.place.size;
    last_file_ = tail.file;
    last_file_bytes_ = expected.bytes;
    if (!written.ok() || segments.tail() == expected) return written;
    if (options_.fsync && !sync) {  // as every record, before the next one is whole
      if (auto synced = database_.db().SyncWAL(); !synced.ok()) return synced;
    }
  }
  return rocksdb::Status::Aborted("RocksDB unexpectedly started a new WAL file");
}

Status ShardWriter::commit_task(RoundBatch& batch, GenerationDelta delta) {
  ANDYX_TRY(commit_changes());
  const auto is_open = [this](const IndexNode& node) {
    return node.run.generation == round_.generation;
  };
  std::erase_if(batch.index.removed, is_open);
  std::erase_if(batch.index.added, is_open);
  ANDYX_TRY(table_.index().prepare(batch.index));
  round_.generation_batches += static_cast<std::uint64_t>(delta.batches);
  round_.generation_bytes += static_cast<std::uint64_t>(delta.bytes);
  ANDYX_TRY(commit_with_index(batch, true));
  open_bytes_ += batch.rows.GetDataSize() + kRoundOverheadBytes;
  return {};
}

Status ShardWriter::commit_with_index(RoundBatch& batch, bool sync) {
  if (batch.index.empty()) return commit(batch, sync);
  table_.index().put(batch.index, batch.rows);
  // An index in memory needs no write.
  if (batch.rows.Count() > 0) ANDYX_TRY(commit(batch, sync));
  table_.index().apply(batch.index);
  return {};
}

void ShardWriter::answer(bool written, const std::vector<QueuedGroup>& groups) {
  const ErrorCode code = written ? ErrorCode::kOk : ErrorCode::kStorageFailed;
  const std::lock_guard answering(answer_mutex_);
  if (abandoned_) return;
  {
    const std::lock_guard lock(queue_mutex_);
    unanswered_.erase(unanswered_.begin(), unanswered_.begin() + std::ssize(groups));
  }
  ResultsByObserver results;
  for (const QueuedGroup& queued : groups) {
    results.add(queued.observer, {.token = queued.group.token,
                                  .error = code,
                                  .paced_us = queued.paced_us,
                                  .polling_pays = queued.polling_pays});
  }
  results.publish();
}

void ShardWriter::abandon() {
  const std::lock_guard answering(answer_mutex_);
  abandoned_ = true;
  ResultsByObserver results;
  {
    const std::lock_guard lock(queue_mutex_);
    for (const auto& [observer, token] : std::exchange(unanswered_, {})) {
      results.add(observer, {.token = token, .error = ErrorCode::kStorageFailed});
    }
    queue_.clear();
    queued_bytes_ = urgent_groups_ = 0;
  }
  results.publish();
}

// The open generation is full and may not be cut yet: nothing is written until a flush has ended.
// The queue fills meanwhile, and submit answers kOverloaded.
void ShardWriter::wait_for_room() {
  waiting_since_us_.store(steady_us(), std::memory_order_release);
  while (!health_.fenced() && !try_cut()) {
    std::unique_lock lock(queue_mutex_);
    const std::uint64_t seen = flushes_ended_;
    wake_.wait_for(lock, kRetryPause, [&] { return flushes_ended_ != seen; });
  }
  waiting_since_us_.store(0, std::memory_order_release);
}

// Seals the open generation: its rows, then a flush of all families exactly there. Should RocksDB
// put the flush off, the generation stays open, and its rows are written again at the next try.
bool ShardWriter::try_cut() {
  if (!wait_for_sync()) return false;
  if (database_.unflushed_memtables() + 1 >= limits::kMaxUnflushedGenerations) return false;
  RoundBatch batch;
  const std::vector<CutLog> logs = table_.cut_logs();
  if (!commit_changes()) return false;
  RowWriter(database_, batch).put_cut(logs, round_.generation, sealed());
  if (!commit(batch, options_.fsync)) return false;
  const auto flushing = database_.start_flush_of_all();
  if (!flushing) {
    health_.fence(flushing.error().message);
    return false;
  }
  batch.clear();
  return *flushing && next_generation(logs, batch, options_.fsync);
}

bool ShardWriter::cut_early() { return open_bytes_ < kEarlyCutBytes || try_cut(); }

// What is known of the open generation.
Sealed ShardWriter::sealed() const {
  return {.batches = round_.generation_batches,
          .bytes = round_.generation_bytes,
          .first_file = first_file_,
          .last_file = last_file_,
          .last_file_bytes = last_file_ == 0 ? 0 : last_file_bytes_};
}

// Adds the runs to the log index together with `batch`, in the first write of the next generation.
bool ShardWriter::next_generation(const std::vector<CutLog>& logs, RoundBatch& batch, bool sync) {
  for (const CutLog& log : logs) {
    for (const Run& run : log.runs) batch.index.added.push_back({log.log, 0, run});
  }
  batch.index.through = round_.generation;
  batch.index.erased_at[round_.generation] = placed_bytes_;
  const Sealed ended = sealed();
  ++round_.generation;
  round_.generation_batches = 0;
  round_.generation_bytes = 0;
  open_bytes_ = placed_bytes_ = 0;
  first_file_ = last_file_ = last_file_bytes_ = 0;
  if (!commit_with_index(batch, sync)) return false;
  table_.seal(ended, logs);
  database_.segments().open_generation_begins_in(0);
  options_.on_sealed();
  return true;
}

// A clean stop: the generation is sealed and flushed, so that the next start has nothing to replay.
void ShardWriter::finish() {
  RoundBatch batch;
  if (round_.generation_batches > 0) {
    const std::vector<CutLog> logs = table_.cut_logs();
    RowWriter(database_, batch).put_cut(logs, round_.generation, sealed());
    if (!next_generation(logs, batch, true)) return;
  } else if (!commit(batch, true)) {
    return;
  }
  if (Status flushed = database_.flush_all(); !flushed) {
    health_.fence(flushed.error().message);
    return;
  }
  Status marked =
      watermark_.publish({.round = round_, .clean_stop = true, .fsync = options_.fsync}, ends_);
  if (marked) marked = watermark_.sync();
  if (!marked) health_.fence(marked.error().message);
}

}  // namespace andyx::storage
