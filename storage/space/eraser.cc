// A pass rolls over, and then visits the generations whose counter of live bytes has changed since
// they were last erased. It clears every gap between live batches that is long enough for a batch,
// because dead batches may have no rows. Whole blocks become holes, and the rest is overwritten
// with zeros. Generations of formats 2 and 3 are copied instead. Finally, the pass deletes the
// files in cut/ and db/lost/ that are older than one period.
#include "storage/space/eraser.h"

#include <algorithm>
#include <utility>

#include "protocol/base/try.h"
#include "storage/background_budget.h"
#include "storage/files/bad_blocks.h"
#include "storage/lost_originals.h"
#include "storage/space/copier.h"
#include "storage/space/live_data.h"
#include "storage/space/segment_eraser.h"
#include "storage/steady_time.h"

namespace andyx::storage {
namespace {

using std::chrono::milliseconds;

// Data waits up to one period for a pass, which takes less than another. Saved files are kept for a
// third one.
constexpr TimeUs kErasurePeriods = 3;
constexpr TimeUs kMaxErasurePauseUs = 10'000'000;  // after each generation
constexpr TimeUs kErasureRetryUs = 3'600'000'000;
constexpr TimeUs kErasureStepUs = 200'000;  // space is not reclaimed meanwhile
// After a long stop, retention must first delete what has expired meanwhile.
constexpr TimeUs kFirstErasureDelayUs = 15'000'000;
constexpr TimeUs kRollAgainUs = 1'000'000;
constexpr milliseconds kErasurePoll{20};

milliseconds rounded_up(TimeUs us) {
  return std::chrono::ceil<milliseconds>(std::chrono::microseconds(std::max<TimeUs>(us, 0)));
}

}  // namespace

Eraser::Eraser(const ShardParts& parts, Rest rest, std::uint64_t erase_within_ms,
               const SortedSources& sorted_sources)
    : parts_(parts),
      sorted_sources_(sorted_sources),
      rest_(std::move(rest)),
      period_us_(static_cast<TimeUs>(std::min<std::uint64_t>(erase_within_ms, 1ULL << 50)) * 1'000 /
                 kErasurePeriods),
      row_{.period_start_us = wall_time_us()},
      resume_us_(steady_us() + std::min(period_us_, kFirstErasureDelayUs)) {
  (void)parts.database.visit_rows(  // recovery has already read it
      Family::kHead, tagged_key(kErasureTag, 0),
      [this](std::string_view, std::string_view row) { return is_saved_ = decode_row(row, row_); });
  published_.erased_until_us = status_.erased_until_us = row_.erased_until_us;
}

std::uint64_t Eraser::request() {
  const std::lock_guard lock(mutex_);
  has_request_ = true;
  return published_.started_passes + 1;
}

void Eraser::include_keys(EraseKeys erase_keys) {
  const std::scoped_lock lock(mutex_);
  erase_keys_ = std::move(erase_keys);
}

std::optional<Status> Eraser::poll_keys() {
  const std::scoped_lock lock(mutex_);
  return erase_keys_ ? erase_keys_(status_.started_passes) : std::nullopt;
}

ErasureStatus Eraser::status() const {
  const std::lock_guard lock(mutex_);
  return published_;
}

double Eraser::min_share() const {
  using std::chrono::microseconds;
  constexpr double kMinErasureShare = 0.25;  // no space is reclaimed during the pauses
  if (is_requested_) return 1;
  return std::max(kMinErasureShare, share_for_age(microseconds(wall_time_us() - started_us_),
                                                  microseconds(period_us_ / 2)));
}

std::optional<milliseconds> Eraser::step(const Reclaimed& reclaimed) {
  std::unique_lock lock(mutex_);
  // A request replaces a scheduled pass, but lets a requested one end.
  const bool requested =
      (phase_ == Phase::kIdle || !is_requested_) && std::exchange(has_request_, false);
  if (requested || phase_ == Phase::kIdle) {
    if (const auto wait = time_until_due(); !requested && wait != milliseconds(0)) return wait;
    begin_pass(requested);
    published_ = status_;
  }
  lock.unlock();
  const auto pause = continue_pass(reclaimed);
  if (!pause) end_pass(std::unexpected(pause.error()));
  const std::uint64_t freed_bytes = parts_.database.segments().freed_bytes();
  status_.freed_bytes += freed_bytes - std::exchange(counted_freed_bytes_, freed_bytes);
  lock.lock();
  published_ = status_;
  return pause.value_or(kErasurePoll);
}

std::optional<milliseconds> Eraser::time_until_due() {
  if (!has_work_) return std::nullopt;
  const TimeUs now_us = wall_time_us();
  row_.period_start_us = std::min(row_.period_start_us, now_us);  // the clock may have been wrong
  const TimeUs wait_us =
      std::max(row_.period_start_us + period_us_ - now_us, resume_us_ - steady_us());
  return rounded_up(std::min(wait_us, kErasureRetryUs));
}

void Eraser::begin_pass(bool requested) {
  has_work_ = false;
  phase_ = Phase::kRollOver;
  is_requested_ = requested;
  started_us_ = wall_time_us();
  resume_us_ = 0;
  done_through_ = 0;
  awaits_sorted_source_ = false;
  counted_freed_bytes_ = parts_.database.segments().freed_bytes();
  first_error_ = {};
  ++status_.started_passes;
  status_.done_generations = 0;
  status_.total_generations = static_cast<std::uint32_t>(parts_.table.sealed_generations());
}

Result<milliseconds> Eraser::continue_pass(const Reclaimed& reclaimed) {
  if (phase_ == Phase::kErase) return erase_some();
  if (phase_ == Phase::kRollOver) {
    ANDYX_TRY(roll_over(reclaimed));
    return kErasurePoll;
  }
  ANDYX_TRY(reclaimed.result);
  if (phase_ == Phase::kFinish) {
    const std::optional<Status> keys = reclaimed.has_dead_files ? std::nullopt : poll_keys();
    if (keys && first_error_) first_error_ = *keys;
    if (keys) end_pass(finish());
  } else if (reclaimed.ended_sweeps >= needed_sweep_ && reclaimed.flushed_through >= last_) {
    // A segment with zeros must not reappear as a live WAL after a power failure.
    ANDYX_TRY(parts_.directory.sync_segment_names());
    status_.total_generations = static_cast<std::uint32_t>(parts_.table.sealed_generations());
    phase_ = Phase::kErase;
  } else if (reclaimed.flushed_through < last_ && steady_us() >= roll_again_us_) {
    // A column family that was still being flushed at the rollover keeps that WAL until the next
    // one.
    roll_again_us_ = steady_us() + kRollAgainUs;
    ANDYX_TRY(parts_.writer.call([&writer = parts_.writer] {
      writer.cut_if_flushed();
      return Status();
    }));
  }
  return kErasurePoll;
}

Status Eraser::roll_over(const Reclaimed& reclaimed) {
  // The sorter may have read batches just before their deletion. Their copies must be included.
  const auto one_plan = parts_.table.hold_plans();
  ANDYX_TRY(one_plan);
  Status cut = parts_.writer.call([&writer = parts_.writer]() -> Status {
    if (writer.cut_unless_empty()) return {};
    return fail(ErrorCode::kOverloaded, "the open generation cannot be rolled over yet");
  });
  if (!cut) return cut.error().code == ErrorCode::kOverloaded ? Status() : cut;
  last_ = parts_.table.open_generation() - 1;
  needed_sweep_ = reclaimed.started_sweeps + 1;
  roll_again_us_ = steady_us() + kRollAgainUs;
  phase_ = Phase::kWait;
  return {};
}

Result<milliseconds> Eraser::erase_some() {
  const std::int64_t until_us = steady_us() + kErasureStepUs;
  while (steady_us() >= resume_us_ && steady_us() < until_us) {
    const auto next = parts_.table.generation_after(done_through_);
    awaits_sorted_source_ = false;
    if (!next || next->first > last_) {
      phase_ = Phase::kFinish;
      break;
    }
    // Its batches are not all dead until their copies have been flushed.
    awaits_sorted_source_ = sorted_sources_.has(next->first);
    if (awaits_sorted_source_) return kErasurePoll;
    done_through_ = next->first;
    const Usage usage = parts_.table.index().usage(next->first);
    if (usage.live_bytes != usage.erased_at) {
      const Status erased = erase(next->first, next->second, usage.live_bytes);
      ANDYX_TRY(rest_());
      if (first_error_) first_error_ = erased;  // the other generations are still erased
      const TimeUs pause_us = period_us_ / 4 / (TimeUs{status_.total_generations} + 1);
      if (!is_requested_) resume_us_ = steady_us() + std::min(pause_us, kMaxErasurePauseUs);
    }
    ++status_.done_generations;
  }
  return rounded_up(resume_us_ - steady_us());
}

Status Eraser::erase(Generation generation, const Sealed& sealed, std::uint64_t live_bytes) {
  const auto originals = originals_in(parts_.database, generation);
  ANDYX_TRY(originals);
  const auto places = live_places(parts_, generation);
  ANDYX_TRY(places);
  Segments& segments = parts_.database.segments();
  for (FileNumber checked = 0; const Place& place : *places) {
    if (std::exchange(checked, place.file) != place.file && !segments.has(place.file, 0))
      return fail(ErrorCode::kDataLoss,
                  "the segment " + segments.kept_path(place.file) + " is missing");
  }
  const auto files = segments.kept(sealed.first_file, sealed.last_file);
  // Format 2 has the batches in the table. For format 3, the scrubber needs the WAL's checksums.
  const bool is_old_format =
      sealed.first_file == 0 || (!places->empty() && places->front().head_check == 0);
  const auto is_shared = [this](const auto& file) {
    return parts_.table.generations_in(file.first) > 1;
  };
  // Only an unacknowledged tail could be left there, which is not worth a copy unless requested.
  if (is_old_format && live_bytes == sealed.bytes && !is_requested_) return {};
  if (is_old_format || std::ranges::any_of(files, is_shared)) return copy(generation);
  for (const auto& [file, bytes] : files) {
    const auto live = std::ranges::equal_range(*places, file, {}, &Place::file);
    const auto gaps = gaps_to_erase(live, bytes);
    Status erased = erase_gaps(segments, file, gaps, rest_, status_.written_bytes);
    // A bad block that an original shares with dead batches can only be freed as a whole. The
    // second attempt keeps a transient error from costing the originals.
    const auto is_blocked = [&] {
      return !erased && !originals->empty() && files::is_media_error(erased.error().message);
    };
    if (is_blocked()) erased = erase_gaps(segments, file, gaps, rest_, status_.written_bytes);
    if (is_blocked()) {
      ANDYX_TRY(sweep_originals(parts_, generation));
      done_through_ = generation - 1;  // The pass visits it again.
      ++status_.total_generations;
      return {};
    }
    ANDYX_TRY(erased);
  }
  // The counter does not change when originals are removed, so each pass must come back.
  if (!originals->empty()) return {};
  return parts_.writer.call([&writer = parts_.writer, generation, live_bytes] {
    RoundBatch batch;
    batch.index.erased_at[generation] = live_bytes;
    return writer.commit_task(batch, {});
  });
}

// The reclaimer deletes the generation before the pass ends.
Status Eraser::copy(Generation generation) {
  if (!parts_.health.room_to_copy())
    return fail(ErrorCode::kDiskFull, "the disk is too full to copy batches");
  const std::uint64_t before = parts_.writer.counters().copied_bytes;
  ANDYX_TRY(Copier(parts_).empty({&generation, 1}, rest_));
  status_.written_bytes += parts_.writer.counters().copied_bytes - before;
  const auto left = parts_.database.runs_of(generation);
  ANDYX_TRY(left);
  if (std::ranges::none_of(*left, [this](const RunRow& row) { return is_live(parts_.table, row); }))
    return sweep_originals(parts_, generation);  // They would keep the deleted batches on disk.
  return fail(ErrorCode::kOverloaded, "generation " + std::to_string(generation) +
                                          " awaits a repair, or changed while it was being copied");
}

Status Eraser::finish() {
  auto one_plan = parts_.table.hold_plans();  // so that no tail is being saved
  ANDYX_TRY(one_plan);
  const auto others_remain = parts_.directory.remove_saved_files(
      is_requested_ ? INT64_MAX : wall_time_us() - period_us_, status_.freed_bytes);
  one_plan->unlock();
  ANDYX_TRY(others_remain);
  if (*others_remain) has_work_ = true;
  ANDYX_TRY(parts_.directory.sync_segment_names());
  ANDYX_TRY(first_error_);
  row_ = {.period_start_us = started_us_, .erased_until_us = started_us_};
  return save();
}

void Eraser::end_pass(const Status& result) {
  phase_ = Phase::kIdle;
  awaits_sorted_source_ = false;
  status_.ended_passes = status_.started_passes;
  status_.error = result ? "" : result.error().message;
  if (result) {
    status_.done_generations = status_.total_generations;
    status_.erased_until_us = started_us_;
  } else {
    has_work_ = true;
    resume_us_ = steady_us() + std::min(period_us_, kErasureRetryUs);
  }
}

Status Eraser::save() {
  is_saved_ = true;
  return parts_.writer.call([parts = parts_, row = row_] {
    RoundBatch batch;
    RowWriter(parts.database, batch).put_erasure(row);
    return parts.writer.commit_task(batch, {});
  });
}

}  // namespace andyx::storage
