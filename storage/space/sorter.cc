// The sorter collects up to four generations, until the logs average 64 KiB, a minute has passed or
// producers pause. It skips extents, generations from before format 7, and runs that the start of
// their log is about to reach. It waits unless the copies and one more generation fit above
// min_free_bytes.
//
// Once retention has begun to delete a partition's batches, those that will expire within about
// five minutes are not sorted.
//
// Sorting is stalled if it has lacked space or an intact index for 10 seconds, has
// waited for the disk for a minute, or has given up on some batches after three errors. The log,
// the status of the cluster and of the node, the console and andyx_disk_sorting_stalled report that
// until sorting progresses again. The status also reports a backlog that lasts for ten minutes.
#include "storage/space/sorter.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "protocol/base/try.h"
#include "storage/space/copier.h"
#include "storage/space/sort_pace.h"
#include "storage/steady_time.h"

namespace andyx::storage {
namespace {

// A plan that is not full waits for more generations, unless producers pause.
constexpr std::chrono::seconds kMaxPlanAge{60};
constexpr Generation kMaxPlanSpan = 16;  // also bounds what a start surveys again
constexpr std::chrono::milliseconds kSorterPoll{250}, kSorterRetry{2'000};
constexpr std::uint64_t kIdleBytesPerPoll = 32 << 10;
constexpr int kMaxSortAttempts = 3;

constexpr std::uint64_t kSortPrefetchBytes = 512 << 10;
// Saved instead of a generation while sorting is off, so that it later starts with new ones.
constexpr Generation kSortingIsOff = UINT32_MAX;
constexpr std::size_t kSurveyStepRuns = 1'024;
// Others must get the lock for plans between two steps.
constexpr BackgroundJob::Duration kMinSorterRest{200};

std::uint64_t sorter_time_ms() { return static_cast<std::uint64_t>(steady_us() / 1'000); }

}  // namespace

Sorter::Sorter(const ShardParts& parts, Reclaimer& reclaimer, const ShardOptions& options)
    : parts_(parts),
      reclaimer_(reclaimer),
      generation_bytes_(options.generation_bytes),
      may_write_(options.reclaims_space),
      is_enabled_(options.sorts_generations && may_write_),
      job_(*options.background),
      // Under full load, a step can wait for a flush or for a lock.
      limits_{.failing_ms = options.sort_patience_ms, .waiting_ms = 6 * options.sort_patience_ms},
      plan_(options.generation_bytes),
      surveyed_through_(parts.table.open_generation() - 1) {
  (void)parts.database.visit_rows(  // recovery has already read it
      Family::kHead, tagged_key(kSortedTag, 0), [this](std::string_view, std::string_view row) {
        if (std::uint64_t saved = 0; decode_row(row, saved) && saved != kSortingIsOff)
          saved_through_ = surveyed_through_ =
              std::min(surveyed_through_, static_cast<Generation>(saved));
        return false;
      });
  done_through_ = surveyed_through_;
}

void Sorter::stop() {
  const std::scoped_lock lock(mutex_);
  is_stopping_ = true;
  wake_.notify_all();
}

void Sorter::wake() {
  const std::scoped_lock lock(mutex_);
  is_woken_ = true;
  wake_.notify_all();
}

std::uint32_t Sorter::unsorted_generations() const {
  const Generation done = done_through_;  // first, because it follows the open generation
  return is_enabled_ ? parts_.table.open_generation() - 1 - done : 0;
}

SortingStatus Sorter::status() const {
  const std::scoped_lock lock(mutex_);
  SortingStatus current = abandoned_;
  if (progress_.stalled_ms(sorter_time_ms(), limits_) > 0)
    current.stall = obstacle_ == SortStall::kNone ? SortStall::kBlocked : obstacle_;
  current.is_behind = backlog_.stalled_ms(sorter_time_ms(), {0, 10 * limits_.waiting_ms}) > 0;
  return current;
}

void Sorter::obstructed(SortStall obstacle) {
  const std::scoped_lock lock(mutex_);
  obstacle_ = obstacle;
  if (obstacle != SortStall::kBlocked) progress_.end(fail(ErrorCode::kOverloaded, {}));
}

void Sorter::progressed() {
  const std::scoped_lock lock(mutex_);
  abandoned_.stall = obstacle_ = SortStall::kNone;
  progress_.end({});
  progress_.begin(sorter_time_ms());
}

bool Sorter::wait(Pause pause) {
  const bool is_behind = unsorted_generations() > kMaxPlanSpan;
  std::unique_lock lock(mutex_);
  is_behind ? backlog_.begin(sorter_time_ms()) : backlog_.end({});
  if (obstacle_ == SortStall::kNone) progress_.end({});
  const auto is_over = [this] { return is_stopping_ || is_woken_; };
  if (pause)
    wake_.wait_for(lock, *pause, is_over);
  else
    wake_.wait(lock, is_over);
  is_woken_ = false;
  progress_.begin(sorter_time_ms());
  job_.resume();
  return !is_stopping_;
}

// Unsorted batches stay readable, so a failure only costs speed. It is reported by status().
void Sorter::run() {
  if (may_write_ && !is_enabled_ && saved_through_) (void)save(kSortingIsOff);
  for (Pause pause; is_enabled_ && wait(pause);) {
    const Result<Pause> next = step();
    pause = next.value_or(kSorterRetry);
    if (next) continue;
    (void)plan_.take();
    const bool has_failed = next.error().code != ErrorCode::kDiskFull;
    if (!has_failed) obstructed(SortStall::kNoRoom);
    errors_ += has_failed ? 1 : 0;
    if (has_failed && ++failures_ >= kMaxSortAttempts) {
      failures_ = 0;
      const std::scoped_lock lock(mutex_);
      abandoned_ = {SortStall::kGaveUp, abandoned_.abandoned_plans + 1, next.error().message};
      obstacle_ = SortStall::kNone;
      done_through_ = surveyed_through_;
    }
    surveyed_through_ = done_through_;
  }
}

Result<Sorter::Pause> Sorter::step() {
  ANDYX_TRY(save_start());
  const auto is_complete = [this] {
    return plan_.is_full() || surveyed_through_ - done_through_ >= kMaxPlanSpan;
  };
  while (!is_complete() && surveyed_through_ + 1 < parts_.table.open_generation()) {
    if (plan_.empty()) planned_at_ = Clock::now();
    ANDYX_TRY(survey(++surveyed_through_));
    if (plan_.empty()) ANDYX_TRY(finish_plan(false));
  }
  if (plan_.empty()) return std::nullopt;
  if (!is_complete() && !is_due()) return kSorterPoll;
  if (const SortStall found = obstacle(); found != SortStall::kNone) {
    obstructed(found);
    return found == SortStall::kBlocked ? kSorterPoll / 10 : kSorterRetry;
  }
  ANDYX_TRY(sort());
  return std::chrono::milliseconds(0);
}

Status Sorter::survey(Generation generation) {
  if (!parts_.table.generation(generation)) return {};
  const auto rows = parts_.database.runs_of(generation);
  ANDYX_TRY(rows);
  std::vector<Place> sample;
  for (std::size_t surveyed = 0; const RunRow& row : *rows) {
    if (++surveyed % kSurveyStepRuns == 0) ANDYX_TRY(rest(job_.end_step(SortPace::kMinShare)));
    if (parts_.table.expires_soon(row.log, row.run.end)) continue;
    sample.clear();
    std::uint64_t sample_bytes = 0;
    const Status listed = parts_.database.visit_batch_rows(
        row.log, row.run, [&](Offset, const std::optional<Place>& place, std::size_t bytes) {
          if (place) sample.push_back(*place);
          return place && !place->in_extent && (sample_bytes += bytes) < SortPlan::kSampleBytes;
        });
    if (listed) plan_.add(row, sample);
  }
  return rest(job_.end_step(SortPace::kMinShare));
}

bool Sorter::is_due() {
  const Clock::time_point now = Clock::now();
  if (now - checked_at_ < kSorterPoll) return false;
  checked_at_ = now;
  const std::uint64_t written = parts_.writer.counters().written_bytes;
  return written - std::exchange(checked_written_bytes_, written) < kIdleBytesPerPoll ||
         now - planned_at_ >= kMaxPlanAge;
}

SortStall Sorter::obstacle() const {
  if (parts_.table.index().damaged()) return SortStall::kCorruptIndex;
  if (!has_room(std::max(plan_.bytes(), SortPace::kMinStepBytes))) return SortStall::kNoRoom;
  const bool awaits_flush = reclaimer_.sorted_sources().waiting().copied_bytes > generation_bytes_;
  return awaits_flush ? SortStall::kBlocked : SortStall::kNone;
}

// Sorting is optional, so it must never take the space that producers need.
bool Sorter::has_room(std::uint64_t bytes) const {
  return std::cmp_greater(parts_.health.room_bytes(), bytes + generation_bytes_);
}

Status Sorter::sort() {
  const std::uint64_t plan_bytes = plan_.bytes();
  const std::vector<RunRow> rows = plan_.take();
  std::set<Generation> sources;
  for (const RunRow& row : rows) sources.insert(row.run.generation);
  if (rows.empty()) return finish_plan(false);
  const std::uint64_t before = sorted_bytes_;
  reclaimer_.sorted_sources().hold(std::move(sources));
  const Status copied = copy(rows, plan_bytes);
  reclaimer_.sorted_sources().copied(sorted_bytes_ - before, parts_.table.open_generation());
  reclaimer_.wake();
  ANDYX_TRY(copied);
  return finish_plan(true);
}

// If the page cache has lost a generation, each of its small batches would be a read from the disk.
Status Sorter::prefetch(std::span<const RunRow> rows, MinShares min_shares) {
  std::map<Generation, std::uint64_t> planned_bytes;
  for (const RunRow& row : rows) planned_bytes[row.run.generation] += row.run.bytes;
  Segments& segments = parts_.database.segments();
  for (const auto& [generation, bytes] : planned_bytes) {
    const auto sealed = parts_.table.generation(generation);
    if (!sealed || sealed->first_file == 0 || 4 * bytes < sealed->bytes) continue;
    for (FileNumber file = sealed->first_file; file <= sealed->last_file; ++file) {
      const std::uint64_t end = segments.file_bytes(file);
      for (std::uint64_t from = 0; from < end; from += kSortPrefetchBytes) {
        const std::uint64_t to = std::min(from + kSortPrefetchBytes, end);
        if (segments.prefetch_if_uncached(file, from, to))
          ANDYX_TRY(rest(job_.end_step(min_shares, to - from)));
      }
    }
  }
  return {};
}

Status Sorter::copy(std::span<const RunRow> rows, std::uint64_t plan_bytes) {
  Copier copier(parts_);
  copier.add(rows);
  const auto now = [this] {
    return SortPace::Moment{SortPace::Duration(steady_us()),
                            parts_.writer.counters().written_bytes};
  };
  const std::uint64_t waiting_bytes =
      (parts_.table.open_generation() - 1 - surveyed_through_) * generation_bytes_;
  SortPace pace(std::max(plan_bytes, generation_bytes_), waiting_bytes, now());
  ANDYX_TRY(prefetch(rows, pace.min_shares(now())));
  while (!copier.is_done()) {
    const std::uint64_t step_bytes = pace.start_step(now());
    if (!has_room(step_bytes)) return fail(ErrorCode::kDiskFull, "the disk is too full to sort");
    const auto copied_bytes = copier.copy_step(step_bytes);
    ANDYX_TRY(copied_bytes);
    progressed();
    sorted_bytes_ += *copied_bytes;
    parts_.health.use_room(*copied_bytes);
    ANDYX_TRY(rest(pace.end_step(*copied_bytes, now(), job_)));
  }
  return {};
}

Status Sorter::finish_plan(bool has_sorted) {
  if (has_sorted || surveyed_through_ - saved_through_.value_or(0) >= kMaxPlanSpan) {
    ANDYX_TRY(save(surveyed_through_));
    saved_through_ = surveyed_through_;
  }
  progressed();
  done_through_ = surveyed_through_;
  failures_ = 0;
  return {};
}

Status Sorter::save(Generation through) {
  return parts_.writer.call([parts = parts_, through] {
    RoundBatch batch;
    RowWriter(parts.database, batch).put_sorted_through(through);
    return parts.writer.commit_task(batch, {});
  });
}

Status Sorter::rest(BackgroundJob::Duration pause) {
  std::unique_lock lock(mutex_);
  progress_.advance(sorter_time_ms() + (pause / std::chrono::milliseconds(1)));
  if (wake_.wait_for(lock, std::max(pause, kMinSorterRest), [this] { return is_stopping_; }))
    return fail(ErrorCode::kShuttingDown, "the storage shard is closed");
  job_.resume();
  return {};
}

}  // namespace andyx::storage
