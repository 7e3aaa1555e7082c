#include "server/broker/log/time_lookup.h"

#include <algorithm>
#include <utility>

#include "protocol/base/try.h"
#include "server/broker/log/partition_log.h"
#include "server/broker/loop/log_ids.h"
#include "server/broker/source/log_source.h"
#include "server/core/batch/kafka_batch.h"

namespace andyx::server {
namespace {

// Visits the batches of `range` within `stretch` that have records.
Status visit_stretch(const LogRange& range, const storage::TimedStretch& stretch,
                     const LogSource::Visit& visit) {
  constexpr std::size_t kMinStepBytes = 4 * limits::kKiB, kMaxStepBytes = 256 * limits::kKiB;
  const LogScan scan{
      .from = std::max(range.from, stretch.from),
      .to = std::min(range.to, stretch.to),
      .read_bytes = std::clamp<std::size_t>(stretch.bytes, kMinStepBytes, kMaxStepBytes)};
  return LogSource(range.shard, range.log, range.remote)
      .scan(scan, [&](const SharedBytes& bytes, const batch::Header& header) {
        return header.records() == 0 ? Result<bool>(true) : visit(bytes, header);
      });
}

// Visits stretches in ascending order of `rank(stretch)`. It skips those for which
// `may_match(stretch)` is false when their turn comes, so that their summaries are never refined.
template <typename Rank, typename MayMatch>
Status search_stretches(const LogRange& range, Rank rank, MayMatch may_match,
                        const LogSource::Visit& visit) {
  const LogSource source(range.shard, range.log, range.remote);
  auto heap = source.producer_times(range.from, range.to);
  ANDYX_TRY(heap);
  std::ranges::make_heap(*heap, std::greater(), rank);
  while (!heap->empty()) {
    std::ranges::pop_heap(*heap, std::greater(), rank);
    const storage::TimedStretch stretch = heap->back();
    heap->pop_back();
    if (!may_match(stretch)) continue;
    if (!stretch.is_summary) {
      ANDYX_TRY(visit_stretch(range, stretch, visit));
      continue;
    }
    const auto parts = source.refine(stretch);
    ANDYX_TRY(parts);
    for (const storage::TimedStretch& part : *parts) {
      heap->push_back(part);
      std::ranges::push_heap(*heap, std::greater(), rank);
    }
  }
  return {};
}

// Runs `search(LogRange)` over the committed messages, on the read pool.
template <typename Search>
void search_off_loop(PartitionLog& partition, Isolation isolation, Search search,
                     TimeLookupDone done) {
  if (!partition.serving()) return done(std::unexpected(partition.not_main()));
  CoreLoop& loop = partition.loop();
  const PartitionCore& core = partition.core();
  const LogRange range{
      *loop.node().shard, data_log(partition.id()), core.start_offset(),
      isolation == Isolation::kReadCommitted ? core.stable_offset() : core.committed_offset()};
  if (range.from >= range.to) return done(TimeLookupResult(std::nullopt));
  partition.location().query<std::optional<batch::TimestampedOffset>>(
      false,
      [range, search](const LogSource& log) {
        return search({range.shard, range.log,
                       std::min(std::max(range.from, log.remote().range().start), range.to),
                       range.to, log.remote()});
      },
      [&partition, done = std::move(done)](TimeLookupResult found) mutable {
        if (!partition.serving()) return done(std::unexpected(partition.not_main()));
        done(std::move(found));
      });
}

}  // namespace

TimeLookupResult search_timestamp(const LogRange& range, std::int64_t timestamp_ms) {
  std::optional<batch::TimestampedOffset> found;
  const auto may_match = [&](const storage::TimedStretch& stretch) {
    return !found && stretch.max_time_us >= batch::time_of_timestamp(timestamp_ms);
  };
  const auto consider = [&](const SharedBytes& bytes, const batch::Header&) -> Result<bool> {
    const auto first = batch::first_at_or_after(bytes.span(), range.from, timestamp_ms);
    ANDYX_TRY(first);
    found = *first;
    return !found;
  };
  ANDYX_TRY(search_stretches(range, &storage::TimedStretch::from, may_match, consider));
  return found;
}

// Visits the stretches with the highest bounds first, so that usually only one is read.
TimeLookupResult search_max_timestamp(const LogRange& range) {
  SharedBytes best;
  Offset best_offset = 0;
  std::int64_t best_ms = 0;
  const auto is_better = [&](std::int64_t timestamp_ms, Offset offset) {
    return best.empty() || timestamp_ms > best_ms ||
           (timestamp_ms == best_ms && offset < best_offset);
  };
  const auto consider = [&](const SharedBytes& bytes, const batch::Header& header) -> Result<bool> {
    std::int64_t timestamp_ms = batch::timestamp_of_time(header.last_time_us);
    if (header.base_offset < range.from) {  // its maximum may belong to a deleted message
      const auto partial = batch::first_with_max_timestamp(bytes.span(), range.from);
      ANDYX_TRY(partial);
      if (!*partial) return true;  // compaction has removed the others
      timestamp_ms = (*partial)->timestamp_ms;
    }
    if (is_better(timestamp_ms, header.base_offset)) {
      best = bytes;
      best_offset = header.base_offset;
      best_ms = timestamp_ms;
    }
    return true;
  };
  const auto rank = [](const storage::TimedStretch& stretch) {
    return std::pair(-batch::timestamp_of_time(stretch.max_time_us), stretch.from);
  };
  const auto may_match = [&](const storage::TimedStretch& stretch) {
    return is_better(batch::timestamp_of_time(stretch.max_time_us), stretch.from);
  };
  ANDYX_TRY(search_stretches(range, rank, may_match, consider));
  if (best.empty()) return TimeLookupResult(std::nullopt);
  return batch::first_with_max_timestamp(best.span(), range.from);
}

void find_timestamp(PartitionLog& partition, std::int64_t timestamp_ms, Isolation isolation,
                    TimeLookupDone done) {
  search_off_loop(
      partition, isolation,
      [timestamp_ms](const LogRange& range) { return search_timestamp(range, timestamp_ms); },
      std::move(done));
}

void find_max_timestamp(PartitionLog& partition, Isolation isolation, TimeLookupDone done) {
  search_off_loop(partition, isolation, search_max_timestamp, std::move(done));
}

}  // namespace andyx::server
