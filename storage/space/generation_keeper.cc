#include "storage/space/generation_keeper.h"

#include <algorithm>
#include <memory>

#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "storage/live_blocks.h"
#include "storage/lost_originals.h"
#include "storage/space/copier.h"
#include "storage/space/live_data.h"

namespace andyx::storage {
namespace {

// Many small holes make a file slow to read, and cost the file system metadata.
constexpr std::uint64_t kLeastHoleBytes = 64 << 10;
constexpr std::uint64_t kWorthPunchingBytes = 256 << 10;  // of a generation
constexpr std::size_t kGenerationsPerStep = 64;
// Copies take additional space until their sources are deleted.
constexpr std::uint64_t kCopiedBytesPerStep = 16 << 20;

}  // namespace

void GenerationKeeper::update_ledger() {
  for (const Generation generation : parts_.table.index().take_changed_generations()) {
    if (generation <= flushed_through_) measure(generation);
  }
  const Generation open = parts_.table.open_generation();
  while (const auto next = parts_.table.generation_after(flushed_through_)) {
    if (parts_.database.segments().is_live_wal(next->second.first_file, next->second.last_file))
      return;
    measure(flushed_through_ = next->first);
  }
  flushed_through_ = std::max(flushed_through_, open - 1);
}

void GenerationKeeper::measure(Generation generation) {
  const auto sealed = parts_.table.generation(generation);
  if (!sealed) return;
  const Segments& segments = parts_.database.segments();
  std::uint64_t bytes = 0;
  for (const auto& [file, length] : segments.kept(sealed->first_file, sealed->last_file))
    bytes += segments.disk_bytes(file);
  ledger_.set(generation,
              SpaceLedger::space_of(*sealed, parts_.table.index().usage(generation), bytes));
}

std::uint64_t GenerationKeeper::dead_bytes_of(const std::set<Generation>& generations) const {
  std::uint64_t dead_bytes = 0;
  for (const Generation generation : generations) {
    if (ledger_.has(generation)) dead_bytes += ledger_.at(generation).dead_bytes();
  }
  return dead_bytes;
}

std::uint64_t GenerationKeeper::held_bytes() const {
  const SortedSources::Waiting waiting = sorted_sources_.waiting();
  return std::max(dead_bytes_of(waiting.sources), waiting.copied_bytes);
}

Status GenerationKeeper::release_originals() {
  ANDYX_TRY(sweep_originals(parts_));
  for (const Generation generation : std::set(with_originals_)) {
    const auto originals = originals_in(parts_.database, generation);
    ANDYX_TRY(originals);
    if (!originals->empty()) continue;
    with_originals_.erase(generation);
    measure(generation);
  }
  return {};
}

Result<bool> GenerationKeeper::delete_dead() {
  const Status released = release_originals();
  update_ledger();
  for (const Generation source : sorted_sources_.release(flushed_through_)) {
    replaced_in_.insert(source);
    // The ledger counts a row for each batch, so it can take the extents here for all that is left.
    if (ledger_.has(source)) punched_at_[source] = UINT64_MAX;
  }
  std::vector<Generation> dead;
  for (auto rank = ledger_.after({}); rank && rank->first == 0 && dead.size() < kGenerationsPerStep;
       rank = ledger_.after(*rank)) {
    if (!sorted_sources_.has(rank->second)) dead.push_back(rank->second);
  }
  const Status forgotten = forget(dead);
  ANDYX_TRY(delete_dead_segments());
  ANDYX_TRY(forgotten);
  ANDYX_TRY(released);
  return dead.size() == kGenerationsPerStep;
}

// Deletes the rows of the generations, and queues their files for deletion.
Status GenerationKeeper::forget(const std::vector<Generation>& generations) {
  const auto batch = std::make_shared<RoundBatch>();
  RowWriter rows(parts_.database, *batch);
  Status checked;
  for (const Generation generation : generations) {
    ledger_.remove(generation);
    punched_at_.erase(generation);
    // Data is never deleted on the word of a counter alone.
    const auto left = parts_.database.runs_of(generation);
    if (!left) checked = std::unexpected(left.error());
    if (!left || std::ranges::any_of(
                     *left, [this](const RunRow& row) { return is_live(parts_.table, row); }))
      continue;
    if (const auto originals = originals_in(parts_.database, generation);
        !originals || !originals->empty()) {
      if (!with_originals_.insert(generation).second) continue;
      measure(generation);
      if (const auto punched = punch(generation); !punched)
        checked = std::unexpected(punched.error());
      ledger_.remove(generation);
      continue;
    }
    for (const auto& [log, run] : *left) rows.delete_index_row(run_key(generation, log, run.first));
    rows.delete_sealed(generation);
    batch->index.forgotten.push_back(generation);
    const Sealed sealed = *parts_.table.generation(generation);
    for (const auto& [file, bytes] :
         parts_.database.segments().kept(sealed.first_file, sealed.last_file))
      maybe_dead_.insert(file);
    tables_.forgotten(generation);
  }
  if (batch->index.empty()) return checked;
  ANDYX_TRY(parts_.writer.call([parts = parts_, batch]() -> Status {
    ANDYX_TRY(parts.writer.commit_task(*batch, {}));
    parts.table.forget_generations(batch->index.forgotten);
    return {};
  }));
  return checked;
}

Status GenerationKeeper::delete_dead_segments() {
  Segments& segments = parts_.database.segments();
  maybe_dead_.merge(segments.take_newly_kept());
  const FileNumber settled = segments.settled_below();
  while (!maybe_dead_.empty() && *maybe_dead_.begin() < settled) {
    const FileNumber file = *maybe_dead_.begin();
    for (bool done = parts_.table.generations_in(file) > 0; !done;) {
      ANDYX_TRY(rest_());
      const auto removed = segments.remove_some(file, Segments::kFreeStepBytes);
      ANDYX_TRY(removed);
      done = *removed;
    }
    maybe_dead_.erase(file);
  }
  return {};
}

Result<bool> GenerationKeeper::shrink_wasteful() {
  // Smaller holes are worthwhile from now on.
  if (std::exchange(had_room_, parts_.health.room_to_copy()) && !had_room_) punched_at_.clear();
  while (!replaced_in_.empty() && *replaced_in_.begin() <= flushed_through_) {
    const Generation generation = replaced_in_.extract(replaced_in_.begin()).value();
    if (ledger_.has(generation) && !sorted_sources_.has(generation)) ANDYX_TRY(punch(generation));
  }
  std::vector<Generation> sources;
  // Sources that wait for a flush are no reason to copy other generations.
  std::uint64_t freed_bytes = dead_bytes_of(sorted_sources_.waiting().sources), copied_bytes = 0;
  std::size_t punched = 0;
  std::uint64_t waiting_bytes = UINT64_MAX;
  for (auto rank = ledger_.after({0, UINT32_MAX});
       rank && rank->first < 1 && punched + sources.size() < kGenerationsPerStep &&
       copied_bytes < kCopiedBytesPerStep;
       rank = ledger_.after(*rank)) {
    const Generation generation = rank->second;
    if (!ledger_.is_wasteful(generation, freed_bytes) && !parts_.health.disk_full()) break;
    if (sorted_sources_.has(generation)) continue;
    const auto tried = punch(generation);
    ANDYX_TRY(tried);
    if (*tried) {  // if that was not enough, it is copied next time
      ++punched;
    } else if (ledger_.is_wasteful(generation, freed_bytes)) {
      const SpaceLedger::Space& space = ledger_.at(generation);
      if (!parts_.health.fits_copy(copied_bytes + space.needed_bytes)) {
        waiting_bytes = std::min(waiting_bytes, space.needed_bytes);
        continue;
      }
      sources.push_back(generation);
      freed_bytes += space.dead_bytes();
      copied_bytes += space.needed_bytes;
    }
  }
  parts_.health.set_waiting_copy_bytes(
      sources.empty() && waiting_bytes != UINT64_MAX ? waiting_bytes : 0);
  // In this order, the runs of a log merge. A source that cannot be emptied is tried again only
  // after it has changed.
  std::ranges::sort(sources);
  const auto [first, last] = std::ranges::unique(sources);
  sources.erase(first, last);
  ANDYX_TRY(copy(sources));
  for (const Generation generation : sources) ledger_.remove(generation);
  return punched > 0 || !sources.empty();
}

// The sources are kept until their copies are flushed, unless producers could run out of space
// before that.
Status GenerationKeeper::copy(const std::vector<Generation>& sources) {
  const std::atomic<std::uint64_t>& total_bytes = parts_.writer.counters().copied_bytes;
  const std::uint64_t before = total_bytes;
  Status emptied = Copier(parts_).empty(sources, rest_after_copy_);
  const std::uint64_t bytes = total_bytes - before;
  if (bytes > 0 && std::cmp_greater(parts_.health.room_bytes(),
                                    limits::kMaxUnflushedGenerations * generation_bytes_)) {
    sorted_sources_.hold_copied({sources.begin(), sources.end()}, bytes,
                                parts_.table.open_generation());
  }
  return emptied;
}

// Returns false if too little has died since the last attempt.
Result<bool> GenerationKeeper::punch(Generation generation) {
  const SpaceLedger::Space space = ledger_.at(generation);
  const auto last = punched_at_.find(generation);
  const std::uint64_t before = last == punched_at_.end() ? space.file_bytes : last->second;
  if (before < space.needed_bytes + kWorthPunchingBytes) return false;
  punched_at_[generation] = space.needed_bytes;
  ANDYX_TRY(rest_());
  const auto places = live_places(parts_, generation);
  if (!places && places.error().code == ErrorCode::kCorrupt) return true;
  ANDYX_TRY(places);
  if (sorted_sources_.has(generation)) return true;  // the sorter has started on it meanwhile
  LiveBlocks live;
  for (const Place& place : *places) live.add(place);
  Segments& segments = parts_.database.segments();
  const Sealed sealed = *parts_.table.generation(generation);
  const FileNumber settled = segments.settled_below();
  const std::uint64_t least =
      parts_.health.room_to_copy() ? kLeastHoleBytes : LiveBlocks::kBlockBytes;
  std::uint64_t since_rest = 0;
  for (const auto& [file, length] : segments.kept(sealed.first_file, sealed.last_file)) {
    if (file >= settled || parts_.table.generations_in(file) > 1) continue;
    for (auto [from, to] : live.dead(file, length, least)) {
      for (; from < to; from += Segments::kFreeStepBytes) {
        const auto freed =
            segments.punch(file, from, std::min(to, from + Segments::kFreeStepBytes));
        ANDYX_TRY(freed);
        if ((since_rest += freed->value_or(0)) < Segments::kFreeStepBytes) continue;
        since_rest = 0;
        ANDYX_TRY(rest_());
      }
    }
  }
  measure(generation);
  return true;
}

}  // namespace andyx::storage
