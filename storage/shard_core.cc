#include "storage/shard_core.h"

#include <pthread.h>
#include <rocksdb/file_system.h>
#include <sys/resource.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <set>

#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "storage/files/crc32c.h"
#include "storage/files/guarded_files.h"
#include "storage/index/index_builder.h"
#include "storage/recovery.h"
#include "storage/restoration.h"
#include "storage/steady_time.h"
#include "storage/wal_repair.h"

namespace andyx::storage {
namespace {

constexpr std::uint64_t kLeastFreeBytes = 512ull << 20;
constexpr int kReclaimerNice = 10;                       // a tenth of the weight of other threads
constexpr std::chrono::milliseconds kCloseGrace{2'000};  // for threads of a fenced shard

ShardOptions with_defaults(ShardOptions options) {
  if (options.generation_bytes == 0) options.generation_bytes = limits::kGenerationBytes;
  if (options.queue_bytes == 0) options.queue_bytes = limits::kStorageQueueBytes;
  if (options.min_free_bytes == 0) {
    options.min_free_bytes = std::max<std::uint64_t>(kLeastFreeBytes, 2 * options.generation_bytes);
  }
  if (!options.background) {
    options.background =
        std::make_shared<BackgroundBudget>([] { return BackgroundBudget::Duration(steady_us()); });
  }
  return options;
}

}  // namespace

ShardCore::ShardCore(const ShardOptions& options) : options_(with_defaults(options)) {}

ShardCore::~ShardCore() { set_parts_ready(false); }

Result<std::shared_ptr<ShardCore>> ShardCore::open(const ShardOptions& options,
                                                   std::shared_ptr<rocksdb::FileSystem> fs,
                                                   RecoveryReport& report, DiskReserve* reserve) {
  files::check_crc32c();
  const auto guarded = std::make_shared<files::GuardedFiles>(std::move(fs));
  std::shared_ptr<ShardCore> core(new ShardCore(options));
  ANDYX_TRY(guarded->end_start(core->create_parts(guarded, report, reserve)));
  core->start_threads();
  return core;
}

Status ShardCore::create_parts(const std::shared_ptr<rocksdb::FileSystem>& fs,
                               RecoveryReport& report, DiskReserve* reserve) {
  auto directory = DataDirectory::open(fs, options_.directory);
  if (!directory) return std::unexpected(directory.error());
  directory_ = std::move(*directory);
  auto round = open_database(fs, report);
  if (!round) return std::unexpected(round.error());

  const ShardOptions& set = options_;
  writer_ = std::make_unique<ShardWriter>(
      *directory_, *database_, table_, *watermark_, health_,
      WriterOptions{set.generation_bytes, set.queue_bytes, set.fsync, set.busy_poll_us,
                    set.sync_interval_us, set.stream_interval_us,
                    [this] {
                      reclaimer_->wake();
                      sorter_->wake();
                    }},
      *round, std::move(recovered_ends_));
  table_.create_index(*database_);
  const ShardParts parts{*directory_, *database_, table_, health_, *writer_, reads_};
  reclaimer_ = std::make_unique<Reclaimer>(parts, set);
  sorter_ = std::make_unique<Sorter>(parts, *reclaimer_, set);
  scrubber_ = std::make_unique<Scrubber>(*database_, table_, health_, *writer_, *set.background,
                                         set.scrub_period_ms);
  guard_ = std::make_unique<ShardGuard>(
      *directory_, *watermark_, health_, *writer_, reads_,
      GuardOptions{.hung_sync_ms = set.hung_sync_ms,
                   .min_free_bytes = set.min_free_bytes,
                   .fsync = set.fsync,
                   .reserve = reserve,
                   .on_full = [&reclaimer = *reclaimer_] { reclaimer.wake(); }});
  if (!set.reclaims_space) reclaimer_->stop();
  guard_->check_free_space();
  ANDYX_TRY(IndexBuilder(parts).open(report.warnings, has_lost_records_ && !may_lack_appends_));
  find_lost_copies(report);
  return {};
}

Result<Round> ShardCore::open_database(std::shared_ptr<rocksdb::FileSystem> fs,
                                       RecoveryReport& report) {
  const std::string mark_path = directory_->watermark_path();
  std::optional<MarkFound> mark;
  WalRepair repair;
  std::uint64_t older_wal_bytes = 0;
  const bool gives_up_wal = options_.accept_data_loss || options_.gives_up_wal;
  if (directory_->formatted()) {
    auto found = Watermark::load(*fs, mark_path);
    if (found) {
      report.warnings = std::move(found->damaged);
      mark = std::move(*found);
      for (const SyncedWal& wal : mark->wals) {
        const auto has_gap = check_wal_for_gap(*fs, *directory_, wal, gives_up_wal);
        ANDYX_TRY(has_gap);
        if (!*has_gap) continue;
        if (wal.file != mark->mark.wal.file) older_wal_bytes += wal.bytes;
        report.was_salvaged = true;
      }
    } else {
      report.warnings.push_back(
          found.error().message +
          "; the stored data is intact, but it is unknown whether it includes the "
          "most recent writes");
    }
    auto repaired = repair_wal_files(*fs, *directory_, mark);
    if (!repaired) return std::unexpected(repaired.error());
    repair = std::move(*repaired);
    if (older_wal_bytes > 0) {  // The later records hide the gap from recovery.
      repair.first_gone_round = 1;
      report.ends_proved = false;
    }
    for (std::string& note : repair.notes) report.warnings.push_back(std::move(note));
    // RocksDB and recovery write what only this format allows.
    ANDYX_TRY(directory_->raise_format(Format::kOldestWritten));
  }
  const auto recover = [&](bool salvaged) -> Result<Round> {
    DatabaseOptions database = database_options();
    if (salvaged) database.create = true;  // families of which no table was left
    if (Status opened = open_rocksdb(fs, database, report); !opened)
      return std::unexpected(opened.error());
    if (options_.accept_data_loss && !salvaged) {
      if (Status whole = database_->check_tables(); !whole) return std::unexpected(whole.error());
    }
    Recovery recovery(*database_, table_, mark, report);
    has_lost_records_ = repair.first_gone_round.has_value();
    may_lack_appends_ = repair.may_lack_appends || older_wal_bytes > 0 || salvaged;
    if (repair.first_gone_round)
      recovery.records_gone(*repair.first_gone_round, repair.may_lack_appends, older_wal_bytes);
    if (salvaged) recovery.salvaged();
    auto recovered = recovery.run(gives_up_wal);
    corrupt_copies_ = recovery.take_corrupt_copies();
    if (gives_up_wal && recovery.lacks_segment()) report.was_salvaged = true;
    return recovered;
  };
  auto round = recover(false);
  if (!round && round.error().code == ErrorCode::kCorrupt) {
    const std::string damage = round.error().message;
    if (!options_.accept_data_loss) {
      return fail(
          ErrorCode::kCorrupt, damage,
          "If a file was moved, put it back. Otherwise, restore the data directory from a backup, or start the node once with "
          "--accept-data-loss to keep the data that is still readable.");
    }
    database_.reset();
    failed_early_.clear();
    if (Status saved = Database::salvage(fs, database_options()); !saved)
      return std::unexpected(saved.error());
    round = recover(true);
    report.was_salvaged = true;
    report.ends_proved = false;
    report.data_loss = damage + (report.data_loss.empty() ? "" : "; ") + report.data_loss;
  }
  if (!round) return round;

  auto watermark = Watermark::open(*fs, mark_path);
  if (!watermark) return std::unexpected(watermark.error());
  watermark_ = std::move(*watermark);
  for (const LogId log : table_.logs())  // Recovery's own round appends nothing.
    recovered_ends_.moved(log, table_.snapshot(log).end, round->number - 1);
  Status marked = watermark_->publish({.round = *round, .fsync = options_.fsync}, recovered_ends_);
  recovered_ends_.marked();
  if (marked) marked = watermark_->sync();
  if (marked) marked = directory_->raise_format(Format::kOldestWritten);  // of a new directory
  if (!marked) return std::unexpected(marked.error());
  if (mark) forget_wal_gaps(*fs, *directory_, mark->wals);
  return round;
}

// Recovery sees only what is missing at the ends of logs. If corruption has hit a copy, the gap is
// between runs, and listing those records it as lost.
void ShardCore::find_lost_copies(const RecoveryReport& report) {
  std::set<LogId> logs;
  if (has_lost_records_) std::ranges::copy(table_.logs(), std::inserter(logs, logs.end()));
  if (!report.clean_stop) {
    for (const LostStretch& lost : table_.lost()) logs.insert(lost.log);
  }
  for (const LogId log : logs)
    (void)LogReader(*database_, table_).layout(log, table_.snapshot(log).start, kNoOffset);
}

DatabaseOptions ShardCore::database_options() const {
  return {.path = directory_->database_path(),
          .segments_path = directory_->segments_path(),
          .create = !directory_->formatted(),
          .generation_bytes = options_.generation_bytes,
          .direct_io = options_.direct_io,
          .cache_bytes = options_.index_cache_bytes,
          // A shard that frees nothing has been opened to be checked.
          .compares_all_tables = !options_.reclaims_space,
          .background = options_.background};
}

Status ShardCore::open_rocksdb(std::shared_ptr<rocksdb::FileSystem> fs,
                               const DatabaseOptions& options, RecoveryReport& report) {
  const DatabaseEvents events{
      .failed = [this](const std::string& why) { rocksdb_failed(why); },
      .flushed =
          [this] {
            const std::lock_guard lock(events_mutex_);
            if (!parts_ready_) return;
            writer_->flush_ended();
            reclaimer_->flush_ended();
          },
      .segment_kept =
          [this] {  // later than the flush, whose pass may have found nothing to remove yet
            const std::lock_guard lock(events_mutex_);
            if (parts_ready_) reclaimer_->wake();
          }};
  auto database = Database::open(std::move(fs), options, events);
  if (!database) return std::unexpected(database.error());
  database_ = std::move(*database);
  for (const auto& mended : {directory_->mended(), database_->mended()})
    report.warnings.insert(report.warnings.end(), mended.begin(), mended.end());
  return {};
}

// A database that is being opened may be salvaged yet.
void ShardCore::rocksdb_failed(const std::string& why) {
  {
    const std::lock_guard lock(events_mutex_);
    if (!parts_ready_) {
      failed_early_ = why;
      return;
    }
  }
  health_.fence("RocksDB stopped: " + why);
}

void ShardCore::set_parts_ready(bool ready) {
  const std::lock_guard lock(events_mutex_);
  parts_ready_ = ready;
}

void ShardCore::start_thread(const char* name, std::function<void(ShardCore&)> body) {
  ++running_threads_;
  threads_.emplace_back([core = shared_from_this(), name, run = std::move(body)] {
    pthread_setname_np(pthread_self(), name);
    run(*core);
    const std::lock_guard lock(core->threads_mutex_);
    --core->running_threads_;
    core->thread_ended_.notify_all();
  });
}

void ShardCore::start_threads() {
  set_parts_ready(true);
  database_->segments().on_disappeared([this](const std::string& why) { health_.fence(why); });
  table_.on_lost([this] { writer_->wake(); });
  health_.on_fence([this] {
    table_.fence();
    writer_->wake();
    reclaimer_->stop();
    sorter_->stop();
    scrubber_->stop();
  });
  const std::lock_guard lock(threads_mutex_);
  start_thread("andyx-watch", [](ShardCore& core) { core.guard_->run_watch(); });
  start_thread("andyx-sync", [](ShardCore& core) { core.guard_->run_sync(); });
  start_thread("andyx-writer", [](ShardCore& core) { core.writer_->run(); });
  start_thread("andyx-wal-sync", [](ShardCore& core) { core.writer_->run_syncs(); });
  // This must precede the reclaimer, which frees the sources. After a failure, the batch is
  // reported as lost.
  for (const auto& [log, source] : std::exchange(corrupt_copies_, {}))
    (void)Restoration(*database_, table_, *writer_).restore(log, {source});
  // A new or older directory lacks these rows. After a failure, the two threads try again.
  if (options_.reclaims_space && !health_.disk_full()) {
    (void)reclaimer_->save_schedule();
    (void)sorter_->save_start();
  }
  start_thread("andyx-reclaim", [](ShardCore& core) {
    // To free a file takes milliseconds in the kernel, which loops should not have to wait for.
    // Best effort; of this thread only, on Linux.
    (void)::setpriority(PRIO_PROCESS, 0, kReclaimerNice);
    core.reclaimer_->run();
  });
  // It must keep up with producers that fill all cores, so only the budget slows it down.
  start_thread("andyx-sort", [](ShardCore& core) { core.sorter_->run(); });
  start_thread("andyx-scrub", [](ShardCore& core) {
    (void)::setpriority(PRIO_PROCESS, 0, kReclaimerNice);
    core.scrubber_->run();
  });
  if (const std::string why = std::exchange(failed_early_, {}); !why.empty())
    health_.fence("RocksDB stopped: " + why);
}

Status ShardCore::close() {
  reclaimer_->stop();
  sorter_->stop();
  scrubber_->stop();
  writer_->stop();
  bool all_ended = false;
  {
    // The writer ends first: the watch has to see it hang. Then the rest.
    std::unique_lock lock(threads_mutex_);
    const auto writer_ended = [this] { return writer_->stopped() || health_.fenced(); };
    while (!writer_ended()) thread_ended_.wait_for(lock, std::chrono::milliseconds(20));
    if (health_.fenced()) {
      thread_ended_.wait_for(lock, kCloseGrace, [this] { return writer_->stopped(); });
    }
    if (!health_.fenced()) database_->cancel_compactions();
    guard_->stop();
    all_ended = thread_ended_.wait_for(lock, kCloseGrace, [this] { return running_threads_ == 0; });
  }
  for (std::thread& thread : threads_) {
    if (all_ended) {
      thread.join();
    } else {
      thread.detach();
    }
  }
  threads_.clear();
  const Status healthy = health_.check();
  if (!all_ended) return healthy;
  set_parts_ready(false);
  const Status closed = database_->close();
  directory_->unlock();
  return healthy ? closed : healthy;
}

}  // namespace andyx::storage
