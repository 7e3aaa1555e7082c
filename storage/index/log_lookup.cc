#include "storage/index/log_lookup.h"

#include <algorithm>
#include <ranges>

#include "protocol/base/try.h"
#include "protocol/batch/batch_reader.h"
#include "protocol/batch/byte_order.h"
#include "storage/log_reader.h"

namespace andyx::storage {
namespace {

using Step = LogView::Step;

Run part_of(Run run, Offset from, Offset to) {
  run.first = std::max(run.first, from);
  run.end = std::min(run.end, to);
  return run;
}

struct TimedBatch {
  Offset first = 0, end = 0;
  TimeUs append_time_us = 0;
};

// Reads only the header of the batch at `offset`, and verifies it with the checksum in its row.
// Returns nothing if that fails or if it may be a lost batch; reading the whole batch explains why.
std::optional<TimedBatch> peek_batch(Database& database, LogId log, const Run& run, Offset offset) {
  Offset end = 0;
  std::optional<Place> place;
  const Status found =
      database.visit_batch_rows(log, part_of(run, offset, run.end),
                                [&](Offset last, const std::optional<Place>& first, std::size_t) {
                                  end = last + 1;
                                  place = first;
                                  return false;
                                });
  if (!found || !place || place->head_check == 0 || place->size <= batch::kHeaderBytes)
    return std::nullopt;
  place->size = batch::kHeaderBytes;
  const auto header = database.segments().read(*place);
  if (!header || !head_is_whole(*place, header->span())) return std::nullopt;
  const TimedBatch peeked{batch::load<Offset>(header->data() + batch::at::kBaseOffset), end,
                          batch::load<TimeUs>(header->data() + batch::at::kAppendTime)};
  if (peeked.first > offset) return std::nullopt;
  return peeked;
}

// Returns the first run or summary from `from` on that does not start in the future. It searches a
// summary only if the next one does not start in the future, so it visits few nodes.
Result<std::optional<Run>> find_end_of_future(LogView& view, Offset from, TimeUs future_us) {
  while (true) {
    std::optional<Run> found;
    std::optional<Offset> skipped;
    ANDYX_TRY(view.walk(from, [&](const Run& node, std::uint8_t level) {
      if (node.first_append_time_us <= future_us) {
        found = node;
        return Step::kStop;
      }
      if (level > 0 && node.first <= from) return Step::kDescend;
      skipped = level > 0 ? std::optional(node.first) : std::nullopt;
      return Step::kNext;
    }));
    if (!skipped) return found;
    from = *skipped;
  }
}

}  // namespace

// The first attempt takes no lock, because the writer would then wait for this thread's reads.
template <typename Look>
std::invoke_result_t<Look, LogView&> LogLookup::consistently(const Look& look) {
  LogView first(database_, table_, log_);
  if (auto found = look(first); table_.is_current(log_, first.head())) return found;
  const auto still = table_.hold_still();
  ANDYX_TRY(still);
  LogView second(database_, table_, log_);
  return look(second);
}

Result<Offset> LogLookup::find_time(TimeUs time_us, TimeUs future_us) {
  Offset from = 0;
  for (int moves = 0; moves <= LogReader::kAttempts;) {
    std::uint64_t version = 0;
    const auto run = consistently([&](LogView& view) -> Result<Run> {
      const LogSnapshot& head = view.head();
      const Offset first = std::max(from, head.start);
      version = head.version;
      Run found{.first = head.end, .end = head.end};
      ANDYX_TRY(view.walk(first, [&](const Run& node, std::uint8_t level) {
        if (node.last_append_time_us < time_us) return Step::kNext;
        if (level > 0) return Step::kDescend;
        found = part_of(node, first, head.end);
        return Step::kStop;
      }));
      return found;
    });
    ANDYX_TRY(run);
    if (run->last_append_time_us > future_us) {
      const auto next = consistently(
          [&](LogView& view) { return find_end_of_future(view, run->end, future_us); });
      ANDYX_TRY(next);
      if (*next && (*next)->first_append_time_us < time_us) {
        from = std::max((*next)->first, run->end);
        continue;
      }
    }
    if (run->first == run->end || run->first_append_time_us >= time_us) return run->first;
    auto found = find_time_in(*run, version, time_us);
    if (found ? *found < run->end : found.error().code != ErrorCode::kCorrupt) return found;
    // The time of a run that was shortened is only an upper bound.
    if (found) from = run->end;
    if (!found) ++moves;
  }
  return keeps_changing(log_);
}

// Bisects the run, in which append times never fall, except for the estimated times of lost
// batches. Returns its end if all batches are older.
Result<Offset> LogLookup::find_time_in(const Run& run, std::uint64_t version, TimeUs time_us) {
  LogReader reader(database_, table_);
  Offset found = run.end;
  // Retention usually finds that the first batch has not expired, so that one is tried first.
  for (Offset low = run.first, high = run.end, probe = low; low < high;
       probe = low + (high - low) / 2) {
    std::optional<TimedBatch> header;
    if (const auto lost = table_.next_lost(log_, probe); !lost || lost->from > probe)
      header = peek_batch(database_, log_, run, probe);
    const auto visit = [&](const BatchKey&, const SharedBytes& bytes) {
      const batch::Header next = *batch::read_header(bytes.span());
      if (!next.lost() || next.append_time_us >= time_us)
        header = TimedBatch{next.base_offset, next.end_offset(), next.append_time_us};
      return !header;
    };
    if (!header) ANDYX_TRY(reader.visit_whole(log_, version, run, probe, 0, visit));
    if (header && header->append_time_us < time_us) {
      low = header->end;
      continue;
    }
    if (header) found = std::max(header->first, run.first);
    high = std::min(probe, found);
  }
  // The batches of a range that awaits its repair can be as new as the one that follows them.
  const auto lost = found > run.first ? table_.next_lost(log_, found - 1) : std::nullopt;
  return lost && lost->from < found ? std::max(lost->from, run.first) : found;
}

Result<std::vector<TimedStretch>> LogLookup::producer_times(Offset from, Offset to) {
  return consistently([&](LogView& view) -> Result<std::vector<TimedStretch>> {
    std::vector<TimedStretch> stretches;
    ANDYX_TRY(
        view.walk(std::max(from, view.head().start), [&](const Run& node, std::uint8_t level) {
          if (node.first >= to) return Step::kStop;
          if (level > 0 && (node.end > to || (node.first == from && node.end == to)))
            return Step::kDescend;
          stretches.push_back({node.first, node.end, node.max_time_us, node.bytes, level > 0});
          return node.end < to ? Step::kNext : Step::kStop;
        }));
    return stretches;
  });
}

Result<StorageShard::Sized> LogLookup::find_size(std::uint64_t max_bytes) {
  return consistently([&](LogView& view) -> Result<StorageShard::Sized> {
    const LogSnapshot& head = view.head();
    std::uint64_t left = 0;
    ANDYX_TRY(view.walk(head.start, [&](const Run& node, std::uint8_t) {
      left += node.bytes;
      return Step::kNext;
    }));
    std::optional<Run> boundary;  // the first run after which at most max_bytes are left
    ANDYX_TRY(view.walk(head.start, [&](const Run& node, std::uint8_t level) {
      const std::uint64_t after = left - std::min(left, node.bytes);
      if (after <= max_bytes && level > 0) return Step::kDescend;
      left = after;
      if (after <= max_bytes) boundary = node;
      return boundary ? Step::kStop : Step::kNext;
    }));
    if (!boundary) return StorageShard::Sized{.from = head.end};
    if (boundary->first >= head.start && left + boundary->bytes <= max_bytes)
      return StorageShard::Sized{boundary->first, left + boundary->bytes};
    return find_size_in(part_of(*boundary, head.start, head.end), left, max_bytes);
  });
}

Result<StorageShard::Sized> LogLookup::find_size_in(const Run& run, std::uint64_t bytes_after,
                                                    std::uint64_t max_bytes) {
  std::vector<StorageShard::Sized> batches;
  Offset next = run.first;
  const Status read = database_.visit_sizes(log_, run, [&](Offset last, std::size_t bytes) {
    batches.push_back({std::exchange(next, last + 1), bytes});
  });
  if (!read && read.error().code != ErrorCode::kCorrupt) return std::unexpected(read.error());
  // If its rows are lost, the whole run is kept until the boundary has passed it.
  if (!read || batches.empty()) return StorageShard::Sized{run.first, bytes_after + run.bytes};
  StorageShard::Sized sized{run.end, bytes_after};
  for (const auto& [first, bytes] : batches | std::views::reverse) {
    if (sized.bytes != 0 && sized.bytes + bytes > max_bytes) break;
    sized = {first, sized.bytes + bytes};
  }
  return sized;
}

Result<std::uint64_t> LogLookup::bytes_from(Offset from) {
  return consistently([&](LogView& view) -> Result<std::uint64_t> {
    ANDYX_TRY(check_range(log_, view.head(), from));
    std::uint64_t bytes = 0;
    ANDYX_TRY(view.walk(from, [&](const Run& node, std::uint8_t) {
      bytes += rest_of(node, from);
      return Step::kNext;
    }));
    return bytes;
  });
}

Result<std::uint64_t> LogLookup::bytes_below(Offset to) {
  return consistently([&](LogView& view) -> Result<std::uint64_t> {
    const Offset start = view.head().start;
    std::uint64_t sum = 0;
    RunList partial;
    ANDYX_TRY(view.walk(start, [&](const Run& node, std::uint8_t level) {
      if (node.first >= to) return Step::kStop;
      if (node.first >= start && node.end <= to)
        sum += node.bytes;
      else if (level > 0)
        return Step::kDescend;
      else
        partial.push_back(part_of(node, start, to));
      return Step::kNext;
    }));
    for (const Run& run : partial)
      ANDYX_TRY(database_.visit_sizes(log_, run, [&](Offset, std::size_t bytes) { sum += bytes; }));
    return sum;
  });
}

}  // namespace andyx::storage
