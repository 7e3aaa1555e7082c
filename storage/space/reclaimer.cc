#include "storage/space/reclaimer.h"

#include <malloc.h>

#include <algorithm>
#include <chrono>

#include "protocol/base/try.h"

namespace andyx::storage {
namespace {

constexpr std::chrono::milliseconds kLeastPause{250};  // between passes
constexpr std::chrono::seconds kCutPause{30};          // between cuts because of deleted logs
constexpr std::chrono::seconds kCutRetryPause{1};
constexpr std::chrono::milliseconds kRest{2};
constexpr std::chrono::milliseconds kBusyPause{10};  // between passes that have work left
constexpr std::chrono::seconds kErrorPause{10};
constexpr int kTidySteps = 8;
// Producers create the backlog of copies, and pauses also delay the deletions on this thread.
constexpr double kCopyShare = 0.5;

std::uint64_t reclaimer_time_ms() {
  return static_cast<std::uint64_t>(std::chrono::steady_clock::now().time_since_epoch() /
                                    std::chrono::milliseconds(1));
}

}  // namespace

Reclaimer::Reclaimer(const ShardParts& parts, const ShardOptions& options)
    : parts_(parts),
      generation_bytes_(options.generation_bytes),
      job_(*options.background),
      builder_(parts),
      upkeep_(parts, rest_),
      tables_(parts, rest_),
      generations_(
          parts, rest_, [this] { return rest(kCopyShare); }, tables_, options.generation_bytes),
      eraser_(
          parts, [this] { return rest(eraser_.min_share()); }, options.erase_within_ms,
          generations_.sorted_sources()) {}

void Reclaimer::stop() {
  const std::lock_guard lock(mutex_);
  stopping_ = true;
  wake_.notify_all();
}

void Reclaimer::something_died() {
  eraser_.something_died();
  wake();
}

void Reclaimer::wake() {
  const std::lock_guard lock(mutex_);
  dirty_ = true;
  wake_.notify_all();
}

void Reclaimer::wake_without_pause() {
  const std::lock_guard lock(mutex_);
  is_urgent_ = dirty_ = true;
  wake_.notify_all();
}

void Reclaimer::log_dropped() {
  eraser_.something_died();
  const std::lock_guard lock(mutex_);
  dropped_ = dirty_ = true;
  wake_.notify_all();
}

void Reclaimer::flush_ended() {
  const std::lock_guard lock(mutex_);
  flushed_ = dirty_ = true;
  wake_.notify_all();
}

void Reclaimer::replaced(const Replaced& replaced) {
  eraser_.something_died();
  const Generation open = parts_.table.open_generation();
  const std::lock_guard lock(mutex_);
  replaced_in_.insert(replaced.generations.begin(), replaced.generations.end());
  replacement_bytes_ += replaced.written_bytes;
  if (std::exchange(dead_open_generation_, open) != open) dead_open_bytes_ = 0;
  dead_open_bytes_ += replaced.open_bytes;
  // Rolling over for less would leave many small generations.
  if (dead_open_bytes_ >= generation_bytes_ / 8) dropped_ = true;
  dirty_ = true;
  wake_.notify_all();
}

bool Reclaimer::is_behind() {
  const std::lock_guard lock(mutex_);
  return !stopping_ && replacement_bytes_ > generation_bytes_ / 2;
}

std::uint64_t Reclaimer::start_erasure() {
  const std::uint64_t number = eraser_.request();
  wake_without_pause();
  return number;
}

ReclaimStatus Reclaimer::status() {
  const std::lock_guard lock(mutex_);
  const auto& error = progress_.error();
  return {progress_.stalled_ms(reclaimer_time_ms(), ReclaimStatus::kLimits),
          error ? error->message : ""};
}

void Reclaimer::run_again_in(std::chrono::milliseconds pause) {
  const auto at = std::chrono::steady_clock::now() + pause;
  next_pass_ = std::min(next_pass_.value_or(at), at);
}

bool Reclaimer::wait() {
  std::unique_lock lock(mutex_);
  auto due = std::exchange(next_pass_, std::nullopt);
  if (dropped_) due = std::min(due.value_or(next_cut_), next_cut_);
  const auto woken = [this] { return stopping_ || dirty_; };
  if (due)
    wake_.wait_until(lock, *due, woken);
  else
    wake_.wait(lock, woken);
  const auto paused = std::chrono::steady_clock::now() + kLeastPause;
  // A compaction should not have to wait for the pause to end.
  wake_.wait_until(lock, std::min(due.value_or(paused), paused), [this] {
    return stopping_ || is_urgent_ || replacement_bytes_ > generation_bytes_ / 4;
  });
  is_urgent_ = dirty_ = false;
  // A flushed memtable goes back to the allocator in pieces, which keeps them.
  if (std::exchange(flushed_, false) && !stopping_) {
    lock.unlock();
    malloc_trim(0);
    lock.lock();
  }
  return !stopping_;
}

void Reclaimer::run() {
  while (wait()) {
    if (parts_.health.fenced()) continue;
    job_.resume();
    std::unique_lock lock(mutex_);
    const std::uint64_t replacement_bytes = replacement_bytes_;
    progress_.begin(reclaimer_time_ms());
    pass_outcome_ = {};
    lock.unlock();
    const Eraser::Reclaimed reclaimed = pass();
    lock.lock();
    replacement_bytes_ -= replacement_bytes;
    lock.unlock();
    if (const auto pause = eraser_.step(reclaimed)) run_again_in(*pause);
    lock.lock();
    progress_.end(reclaimed.result ? pass_outcome_ : reclaimed.result);
  }
}

// What was deleted may lie in what is open, which may not be full for days: it leaves the disk
// soon.
bool Reclaimer::open_generation_is_due() {
  const std::lock_guard lock(mutex_);
  const auto now = std::chrono::steady_clock::now();
  if (!dropped_ || now < next_cut_) return false;
  dropped_ = false;
  next_cut_ = now + kCutPause;
  return true;
}

// A part that fails does not hold up the others.
Eraser::Reclaimed Reclaimer::pass() {
  std::unique_lock lock(mutex_);
  generations_.replaced_in(std::exchange(replaced_in_, {}));
  lock.unlock();
  const auto no_more = [](const Status& done) -> Result<bool> {
    ANDYX_TRY(done);
    return false;
  };
  // On a full disk what is open takes no more batches, and may hold what was deleted, too.
  if (open_generation_is_due() || parts_.health.disk_full())
    (void)note(no_more(cut_open_generation()));
  // A move can fail for lack of space, which the following parts may free.
  const Status moved = parts_.database.segments().retry_moves();
  if (!moved) run_again_in(kCutRetryPause);
  if (!parts_.health.disk_full()) (void)note(no_more(moved));
  if (parts_.table.index().damaged())
    return {.result =
                note(fail(ErrorCode::kCorrupt, "the index is corrupt in both of its copies"))};

  const Status swept = note(upkeep_.sweep());
  auto deleted = generations_.delete_dead();
  if (deleted == false) {
    const auto shrunk = generations_.shrink_wasteful();
    (void)note(shrunk);
    if (shrunk == true) deleted = generations_.delete_dead();
  }
  const Status freed = note(deleted);
  (void)note(no_more(release_sorted_sources()));
  auto untidy = tables_.tidy();
  // Merges must keep up with the flushes even if the other parts take long.
  for (int step = 1; untidy == true && step < kTidySteps; ++step) untidy = tables_.tidy();
  (void)note(untidy);
  (void)note(no_more(forget_dropped_logs()));
  if (!parts_.health.disk_full()) {
    (void)note(no_more(eraser_.save_schedule()));
    (void)note(builder_.migrate_some());
  }
  (void)note(upkeep_.summarize());
  return {.result = swept ? freed : swept,
          .started_sweeps = upkeep_.started_sweeps(),
          .ended_sweeps = upkeep_.ended_sweeps(),
          .flushed_through = generations_.flushed_through(),
          .has_dead_files = deleted != false || tables_.has_dead_tables()};
}

// Schedules the next pass for a part that has more to do or has failed, and returns its error.
Status Reclaimer::note(const Result<bool>& more) {
  if (more == true) run_again_in(kBusyPause);
  if (more) return {};
  if (more.error().code == ErrorCode::kIo) parts_.health.fence(more.error().message);
  run_again_in(kErrorPause);
  if (pass_outcome_) pass_outcome_ = std::unexpected(more.error());
  return std::unexpected(more.error());
}

Status Reclaimer::cut_open_generation() {
  Status cut = parts_.writer.call([&writer = parts_.writer]() -> Status {
    if (writer.cut_early()) return {};
    return fail(ErrorCode::kOverloaded, "the open generation cannot be rolled over yet");
  });
  if (cut || cut.error().code != ErrorCode::kOverloaded) return cut;
  const std::lock_guard lock(mutex_);
  dropped_ = true;
  next_cut_ = std::chrono::steady_clock::now() + kCutRetryPause;
  return {};
}

// Busy producers soon fill the open generation anyway. Rolling over for little space would leave
// many small generations, and each of them would be sorted in turn.
Status Reclaimer::release_sorted_sources() {
  const std::uint64_t least_bytes = parts_.health.disk_full() ? 1 : generation_bytes_ / 8;
  if (generations_.held_bytes() < least_bytes && !eraser_.awaits_sorted_source()) {
    release_at_.reset();
    return {};
  }
  run_again_in(kLeastPause);
  const auto now = std::chrono::steady_clock::now();
  if (const Generation open = parts_.table.open_generation();
      !release_at_ || release_at_->first != open)
    release_at_.emplace(open, now + kCutRetryPause);
  if (now < release_at_->second) return {};
  return parts_.writer.call([&writer = parts_.writer] {
    writer.cut_if_flushed();
    return Status();
  });
}

Status Reclaimer::rest(double min_share) {
  const std::uint64_t copied = parts_.writer.counters().copied_bytes;
  const BackgroundJob::Duration pause = job_.end_step(
      parts_.health.disk_full() ? 1 : min_share, copied - std::exchange(charged_bytes_, copied));
  std::unique_lock lock(mutex_);
  if (wake_.wait_for(lock, std::max<BackgroundJob::Duration>(pause, kRest),
                     [this] { return stopping_; }))
    return fail(ErrorCode::kShuttingDown, "the storage shard is closed");
  progress_.advance(reclaimer_time_ms());
  job_.resume();
  return {};
}

// The note of a dropped log is needed as long as its batches may lie in the generation that was
// open.
Status Reclaimer::forget_dropped_logs() {
  std::vector<LogId> forgotten;
  const Generation open = parts_.table.open_generation();
  const auto first = parts_.table.generation_after(0);
  const Generation oldest = std::min(first ? first->first : open, tables_.oldest());
  if (std::exchange(oldest_, oldest) == oldest) return {};
  for (const auto& [log, generation] : parts_.table.dropped()) {
    if (generation < oldest) forgotten.push_back(log);
  }
  if (forgotten.empty()) return {};
  return parts_.writer.call([&database = parts_.database, &table = parts_.table,
                             &writer = parts_.writer, forgotten]() -> Status {
    RoundBatch batch;
    RowWriter rows(database, batch);
    for (const LogId log : forgotten) rows.delete_dropped(log);
    Status written = writer.commit_task(batch, {});
    for (const LogId log : forgotten) {
      if (written) table.forget_dropped(log);
    }
    return written;
  });
}

}  // namespace andyx::storage
