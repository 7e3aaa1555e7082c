#include "storage/index/log_view.h"

#include <algorithm>

#include "protocol/base/try.h"
#include "storage/index/derived_runs.h"

namespace andyx::storage {

Status LogView::each_run(Offset from, const LogIndex::Visit& visit) {
  return walk_from(0, from, [&](const Run& run, std::uint8_t) {
    return visit(run) ? Step::kNext : Step::kStop;
  });
}

Status LogView::walk_from(std::uint8_t level, Offset from, const Visit& visit) {
  // The index is not needed for the end of the log that is in the open generation.
  Offset open_from = head_.end;
  for (auto run = head_.open_runs.rbegin(); run != head_.open_runs.rend() && run->end == open_from;
       ++run)
    open_from = run->first;
  Walk walk{visit, std::ranges::upper_bound(head_.open_runs, from, {}, &Run::end)};
  ANDYX_TRY(walk_summaries(walk, level, from, open_from));
  visit_open_runs(walk, kNoOffset);
  return {};
}

Status LogView::walk_summaries(Walk& walk, std::uint8_t level, Offset from, Offset to) {
  if (walk.stopped || from >= to) return {};
  if (level == 0) return walk_sealed_runs(walk, from, to);
  const auto below = static_cast<std::uint8_t>(level - 1);
  Status inner;
  const Status read = table_.index().visit(log_, level, from, [&](const Run& summary) {
    if (summary.end > to) return false;
    if (summary.first < from) return true;
    inner = walk_summaries(walk, below, from, summary.first);
    if (inner && visit_node(walk, summary, level) == Step::kDescend)
      inner = walk_summaries(walk, below, summary.first, summary.end);
    from = summary.end;
    return inner && !walk.stopped && from < to;
  });
  ANDYX_TRY(inner);
  // The level below has everything that corrupt summaries had.
  if (!read && read.error().code != ErrorCode::kCorrupt) return read;
  return walk_summaries(walk, below, from, to);
}

Status LogView::walk_sealed_runs(Walk& walk, Offset from, Offset to) {
  const auto visit_run = [&](const Run& run) {
    if (run.first >= to) return false;
    // A run that was sealed after the snapshot is among the snapshot's open runs.
    if (run.generation < head_.open_generation) visit_node(walk, run, 0);
    from = run.end;
    return !walk.stopped && from < to;
  };
  if (!derived_) {
    Status read = table_.index().visit(log_, 0, from, visit_run);
    if (read || read.error().code != ErrorCode::kCorrupt) return read;
    auto runs = derive_sealed_runs(database_, table_, log_);
    ANDYX_TRY(runs);
    derived_ = std::move(*runs);
  }
  for (const Run& run : *derived_) {
    if (run.end > from && !visit_run(run)) break;
  }
  return {};
}

void LogView::visit_open_runs(Walk& walk, Offset below) const {
  while (!walk.stopped && walk.next_open != head_.open_runs.end() && walk.next_open->first < below)
    walk.stopped = walk.visit(*walk.next_open++, 0) == Step::kStop;
}

LogView::Step LogView::visit_node(Walk& walk, const Run& run, std::uint8_t level) const {
  visit_open_runs(walk, run.first);
  const Step step = walk.stopped ? Step::kStop : walk.visit(run, level);
  walk.stopped = step == Step::kStop;
  return step;
}

}  // namespace andyx::storage
