#include "server/broker/partition/time_lookup.h"

#include <algorithm>
#include <utility>

#include "server/broker/core_loop.h"
#include "server/broker/partition/log_ids.h"
#include "server/broker/partition/partition.h"
#include "server/core/batch/kafka_batch.h"

namespace andyx::server {
namespace {

// Calls `visit(batch, header)` for the batches of `range` within `stretch`, until it returns false.
// Skips batches that have no records, are lost, or are deleted by retention during the scan.
template <typename Visit>
Status visit_stretch(const LogRange& range, const storage::TimedStretch& stretch, Visit visit) {
  constexpr std::size_t kReadBytes = limits::kMiB;
  const Offset to = std::min(range.to, stretch.to);
  for (Offset next = std::max(range.from, stretch.from); next < to;) {
    const auto batches = range.shard.read(range.log, next, kReadBytes);
    if (!batches) {
      const Offset start =
          range.shard.log_state(range.log).value_or(storage::LogState{}).start_offset;
      const Offset readable = std::max(start, batches.error().go_on_at);
      if (readable <= next) return std::unexpected(batches.error());
      next = readable;
      continue;
    }
    if (batches->empty()) break;
    for (const SharedBytes& bytes : *batches) {
      const batch::Header header = *batch::read_header(bytes.span());
      if (header.base_offset >= to || (header.records() > 0 && !visit(bytes, header))) return {};
      next = header.end_offset();
    }
  }
  return {};
}

// Runs `search(LogRange)` over the committed messages, on the read pool.
template <typename Search>
void search_off_loop(Partition& partition, Isolation isolation, Search search,
                     TimeLookupDone done) {
  if (!partition.serving()) return done(std::unexpected(partition.not_main()));
  CoreLoop& loop = partition.loop();
  const PartitionCore& core = partition.core();
  const LogRange range{
      *loop.node().shard, data_log(partition.id()), core.start_offset(),
      isolation == Isolation::kReadCommitted ? core.stable_offset() : core.committed_offset()};
  if (range.from >= range.to) return done(TimeLookupResult(std::nullopt));
  loop.off_loop([&loop, keep = partition.shared_from_this(), range, search,
                 done = std::move(done)]() mutable {
    loop.net_loop().post(
        [keep = std::move(keep), found = search(range), done = std::move(done)]() mutable {
          if (!keep->serving()) return done(std::unexpected(keep->not_main()));
          done(std::move(found));
        });
  });
}

}  // namespace

TimeLookupResult search_timestamp(const LogRange& range, std::int64_t timestamp_ms) {
  const auto stretches = range.shard.producer_times(range.log, range.from, range.to);
  if (!stretches) return std::unexpected(stretches.error());
  TimeLookupResult found(std::nullopt);
  for (const storage::TimedStretch& stretch : *stretches) {
    if (stretch.max_time_us < batch::time_of_timestamp(timestamp_ms)) continue;
    const Status visited =
        visit_stretch(range, stretch, [&](const SharedBytes& bytes, const batch::Header&) {
          found = batch::first_at_or_after(bytes.span(), range.from, timestamp_ms);
          return found && !*found;
        });
    if (!visited) return std::unexpected(visited.error());
    if (!found || *found) break;
  }
  return found;
}

// Visits the stretches with the highest bounds first, so that usually only one is read.
TimeLookupResult search_max_timestamp(const LogRange& range) {
  auto stretches = range.shard.producer_times(range.log, range.from, range.to);
  if (!stretches) return std::unexpected(stretches.error());
  std::ranges::stable_sort(*stretches, std::greater(), &storage::TimedStretch::max_time_us);
  SharedBytes best;
  Offset best_offset = 0;
  std::int64_t best_ms = 0;
  const auto is_better = [&](std::int64_t timestamp_ms, Offset offset) {
    return best.empty() || timestamp_ms > best_ms ||
           (timestamp_ms == best_ms && offset < best_offset);
  };
  TimeLookupResult partial(std::nullopt);
  const auto consider = [&](const SharedBytes& bytes, const batch::Header& header) {
    std::int64_t timestamp_ms = batch::timestamp_of_time(header.last_time_us);
    if (header.base_offset < range.from) {  // its maximum may belong to a deleted message
      partial = batch::first_with_max_timestamp(bytes.span(), range.from);
      if (!partial) return false;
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
  for (const storage::TimedStretch& stretch : *stretches) {
    if (!is_better(batch::timestamp_of_time(stretch.max_time_us), stretch.from)) continue;
    if (Status visited = visit_stretch(range, stretch, consider); !visited)
      return std::unexpected(visited.error());
    if (!partial) return partial;
  }
  if (best.empty()) return TimeLookupResult(std::nullopt);
  return batch::first_with_max_timestamp(best.span(), range.from);
}

void find_timestamp(Partition& partition, std::int64_t timestamp_ms, Isolation isolation,
                    TimeLookupDone done) {
  search_off_loop(
      partition, isolation,
      [timestamp_ms](const LogRange& range) { return search_timestamp(range, timestamp_ms); },
      std::move(done));
}

void find_max_timestamp(Partition& partition, Isolation isolation, TimeLookupDone done) {
  search_off_loop(partition, isolation, search_max_timestamp, std::move(done));
}

}  // namespace andyx::server
