#include "storage/lost_reads.h"

#include <algorithm>
#include <cassert>
#include <ranges>
#include <utility>

#include "protocol/base/try.h"
#include "protocol/batch/batch_reader.h"
#include "storage/log_reader.h"
#include "storage/lost_originals.h"
#include "storage/read_plan.h"
#include "storage/steady_time.h"

namespace andyx::storage {
namespace {

// Each bad sector takes several attempts, so a long range is examined in several calls.
constexpr std::int64_t kMaxLostReadUs = 1'000'000;

Error without_rows() { return {ErrorCode::kCorrupt, "their index entries are missing"}; }

Result<SharedBytes> read_verified(Segments& segments, const BatchKey& key, const Place& place) {
  auto bytes = segments.read(place);
  ANDYX_TRY(bytes);
  if (!check_batch(key, place, bytes) || (place.head_check == 0 && !segments.head_is_whole(place)))
    return fail(ErrorCode::kCorrupt, "a batch in segment " + name_of(place.file) + " is corrupt");
  return bytes;
}

}  // namespace

// Generations also keep the rows of truncated and compacted batches, which have the same keys. The
// check of the header tells them apart, because it includes the epoch and the batch's checksum.
Result<SharedBytes> read_source_of_copy(Database& database, const BatchKey& key, const Place& copy,
                                        const std::set<Generation>& generations) {
  for (const Generation generation : std::views::reverse(generations)) {
    if (generation >= key.generation) continue;
    std::optional<Place> source;
    const Status listed = database.visit_places(
        key.log, {.generation = generation, .first = key.last_offset, .end = key.last_offset + 1},
        [&](Offset, const std::optional<Place>& place) { source = place; });
    if (!listed && listed.error().code != ErrorCode::kCorrupt) ANDYX_TRY(listed);
    if (!source || source->size != copy.size) continue;
    auto bytes = read_verified(database.segments(), key, *source);
    if (bytes ? head_check(bytes->span()) == copy.head_check
              : bytes.error().code != ErrorCode::kCorrupt)
      return bytes;
  }
  return fail(ErrorCode::kCorrupt, "a batch in segment " + name_of(copy.file) + " is corrupt");
}

// Returns the runs and the end of the range to read, and sets `next_` to its start.
Result<LogLayout> LostReader::find(LogId log, Offset from) {
  next_ = from;
  if (const auto lost = table_.next_lost(log, from); lost && lost->from <= from) {
    auto layout = LogReader(database_, table_).layout(log, from, lost->to);
    if (layout) layout->end = lost->to;
    return layout;
  }
  const LogSnapshot head = table_.snapshot(log);
  auto originals = originals_of(database_, log);
  ANDYX_TRY(originals);
  cut_runs(*originals, 0, std::max(from, head.start));
  if (originals->empty() || originals->front().end > head.end) return not_lost(log, from, from + 1);
  next_ = originals->front().first;
  LogLayout layout{.end = originals->front().end, .version = head.version};
  layout.runs.push_back(originals->front());
  return layout;
}

Result<std::vector<SharedBytes>> LostReader::read(LogId log, Offset from, std::size_t max_bytes) {
  assert(batches_.empty() && !failure_);
  const auto layout = find(log, from);
  ANDYX_TRY(layout);
  const std::int64_t deadline_us = steady_us() + kMaxLostReadUs;
  std::size_t read_bytes = 0;
  bool continues = true;
  for (Run run : layout->runs) {
    run.first = std::max(run.first, from);
    run.end = std::min(run.end, layout->end);
    if (!continues || run.first >= run.end) continue;
    const Status listed = database_.visit_batch_rows(
        log, run, [&](Offset last, const std::optional<Place>& place, std::size_t) {
          auto batch = read_batch({run.generation, log, last}, place);
          read_bytes += batch ? batch->size() : 0;
          continues =
              (batch ? add_batch(std::move(*batch)) : add_failure(batch.error(), last + 1)) &&
              read_bytes < max_bytes && steady_us() < deadline_us;
          return continues;
        });
    if (!listed && continues) continues = add_failure(listed.error(), run.end);
  }
  if (continues && next_ < layout->end) add_failure(without_rows(), layout->end);
  if (table_.rewritten_since(log, layout->version)) return keeps_changing(log);
  assert(next_ > from && next_ <= layout->end && batches_.empty() == failure_.has_value());
  if (!failure_) return std::move(batches_);
  failure_->go_on_at = next_;
  return std::unexpected(std::move(*failure_));
}

Result<SharedBytes> LostReader::read_batch(const BatchKey& key, const std::optional<Place>& place) {
  if (!place) return std::unexpected(without_rows());
  watched_.restart();
  Segments& segments = database_.segments();
  if (std::exchange(uncached_, place->file) != place->file) segments.forget_cached(place->file);
  auto batch = read_verified(segments, key, *place);
  if (!batch && batch.error().code == ErrorCode::kCorrupt)
    batch = read_source_of_copy(database_, key, *place, sources_);
  if (batch || segments.has(place->file, end_of(*place))) return batch;
  return fail(
      ErrorCode::kDataLoss,
      "the segment " + segments.kept_path(place->file) +
          (segments.has(place->file, 0) ? " is incomplete" : " is missing"),
      "Put the whole file back, and restart the node. To give its data up, start the node once with --accept-data-loss.");
}

bool LostReader::add_batch(SharedBytes batch) {
  const batch::Header header = *batch::read_header(batch.span());
  if (header.base_offset > next_) add_failure(without_rows(), header.base_offset);
  if (failure_ || header.base_offset > next_) return false;
  batches_.push_back(std::move(batch));
  next_ = header.end_offset();
  return true;
}

bool LostReader::add_failure(const Error& error, Offset end) {
  if (!batches_.empty() || (failure_ && failure_->code != error.code)) return false;
  if (!failure_) failure_ = error;
  next_ = end;
  return error.code == ErrorCode::kCorrupt || error.code == ErrorCode::kDataLoss;
}

}  // namespace andyx::storage
