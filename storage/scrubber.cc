#include "storage/scrubber.h"

#include <algorithm>
#include <chrono>
#include <vector>

#include "storage/log_reader.h"
#include "storage/steady_time.h"

namespace andyx::storage {
namespace {

constexpr std::uint64_t kLeastBytesPerSecond = 1 << 20;
constexpr std::uint64_t kPacedBytes = 1 << 20;
constexpr std::uint64_t kLookMs = 60'000;  // between looks whether a pass is due, and saves

}  // namespace

Scrubber::Scrubber(Database& database, LogTable& table, ShardHealth& health, ShardWriter& writer,
                   BackgroundBudget& budget, std::uint64_t period_ms)
    : database_(database),
      table_(table),
      health_(health),
      writer_(writer),
      job_(budget),
      period_ms_(period_ms) {
  load_progress();
}

void Scrubber::stop() {
  const std::lock_guard lock(mutex_);
  stopping_ = true;
  wake_.notify_all();
}

bool Scrubber::rest(std::uint64_t ms) {
  std::unique_lock lock(mutex_);
  wake_.wait_for(lock, std::chrono::milliseconds(ms), [this] { return stopping_; });
  job_.resume();
  return !stopping_ && !health_.fenced();
}

bool Scrubber::pause_after(std::uint64_t bytes, std::uint64_t bytes_per_second) {
  using std::chrono::milliseconds;
  const double share = share_for_age(std::chrono::microseconds(wall_time_us() - progress_.begun_us),
                                     milliseconds(period_ms_));
  const auto pause = std::chrono::ceil<milliseconds>(job_.end_step(share, bytes));
  return rest(std::max<std::uint64_t>(pause.count(), bytes * 1'000 / bytes_per_second));
}

void Scrubber::run() {
  while (rest(std::min(kLookMs, period_ms_))) {
    const bool begins = progress_.next == 0;
    progress_.begun_us = std::min(progress_.begun_us, wall_time_us());  // it may have been ahead
    const TimeUs due_us = progress_.begun_us + static_cast<TimeUs>(period_ms_) * 1'000;
    if (begins && progress_.begun_us != 0 && wall_time_us() < due_us) continue;
    if (begins) progress_.begun_us = wall_time_us();
    if (!pass()) return;
  }
}

bool Scrubber::pass() {
  const std::uint64_t bytes_per_second =
      std::max(kLeastBytesPerSecond,
               database_.segments().bytes() * 1'000 / std::max<std::uint64_t>(period_ms_, 1));
  const Generation open = table_.open_generation();
  while (const auto next = table_.generation_after(std::max<Generation>(progress_.next, 1) - 1)) {
    const Generation generation = next->first;
    if (generation >= open) break;
    if (!read(generation, bytes_per_second)) return false;
    progress_.next = generation + 1;
    if (wall_time_us() - saved_us_ > static_cast<TimeUs>(kLookMs) * 1'000) save_progress();
  }
  // Rows have second copies: the one that is damaged is mended from the other.
  (void)database_.twin_files().check(
      [&](std::uint64_t bytes) { return pause_after(bytes, bytes_per_second); });
  progress_.next = 0;
  progress_.scrubbed_us = wall_time_us();
  scrubbed_us_.store(progress_.scrubbed_us, std::memory_order_relaxed);
  save_progress();
  return true;
}

// False: stop.
bool Scrubber::read(Generation generation, std::uint64_t bytes_per_second) {
  const auto sealed = table_.generation(generation);
  if (!sealed) return true;  // given back meanwhile
  // From the disk, not from memory.
  for (FileNumber file = sealed->first_file; file <= sealed->last_file; ++file)
    if (file != 0) database_.segments().forget_cached(file);
  const auto rows = database_.runs_of(generation);
  if (!rows) return rest(0);
  std::uint64_t unpaced_bytes = 0;  // a single run may be too short for a pause
  for (const RunRow& row : *rows) {
    const auto state = table_.state(row.log);
    if (!state || row.run.end <= state->start_offset) continue;
    (void)read_run(row);  // what it finds is noted; one that has moved is read later
    unpaced_bytes += row.run.bytes;
    if (unpaced_bytes < kPacedBytes) continue;
    if (!pause_after(std::exchange(unpaced_bytes, 0), bytes_per_second)) return false;
  }
  return pause_after(unpaced_bytes, bytes_per_second);
}

Status Scrubber::read_run(const RunRow& row) {
  const auto& [log, run] = row;
  LogReader reader(database_, table_);
  const auto version = reader.version_of(row);
  if (!version) return {};
  const Offset start = table_.state(log).value_or(LogState{}).start_offset;
  const Status read =
      reader.visit_whole(log, *version, run, std::max(run.first, start), run.bytes,
                         [this](const BatchKey&, const SharedBytes&) { return !health_.fenced(); });
  if (!read) return read;
  // Batches of versions before 4: what their own checksum leaves out, the WAL's has.
  Offset next = run.first;
  return database_.visit_places(log, run, [&](Offset last, const std::optional<Place>& place) {
    const Offset first = std::exchange(next, last + 1);
    if (place && place->head_check == 0 && !database_.segments().head_is_whole(*place)) {
      reader.note_lost(
          *version,
          {.log = log, .from = first, .to = last + 1, .append_time_us = run.first_append_time_us});
    }
  });
}

void Scrubber::load_progress() {
  (void)database_.visit_rows(  // else it begins anew
      Family::kHead, std::string(1, kScrubTag), [&](std::string_view, std::string_view row) {
        if (ScrubRow saved; decode_row(row, saved)) progress_ = saved;
        return false;
      });
  scrubbed_us_.store(progress_.scrubbed_us, std::memory_order_relaxed);
}

void Scrubber::save_progress() {
  saved_us_ = wall_time_us();
  (void)writer_.call([&database = database_, &writer = writer_, row = progress_] {
    RoundBatch batch;
    RowWriter(database, batch).put_scrub(row);
    return writer.commit_task(batch, {});
  });
}

}  // namespace andyx::storage
