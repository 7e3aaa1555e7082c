#include "server/core/subscription/cursor.h"

#include <algorithm>
#include <cassert>
#include <utility>
#include <vector>

#include "protocol/base/injected_fault.h"

namespace andyx::server {

// ---- Changes ----

void Cursor::start_at(Offset offset, Unfinished unfinished) {
  const std::vector<OffsetRange> above = answered_.ranges();
  replay_end_ = std::max(replay_end_, above.empty() ? answered_.floor() : above.back().last + 1);
  removed_.cut(offset, kNoOffset);
  forget_history({0, kNoOffset}, unfinished);
  start_ = offset;
  rewind(offset);
}

void Cursor::rewind(Offset floor) {
  answered_.reset(floor);
  notes_.change_whole();
}

void Cursor::truncate(Offset end) {
  answered_.cut(end);
  history_.cut(end, kNoOffset);
  removed_.cut(end, kNoOffset);
  start_ = std::min(start_, end);
  replay_end_ = std::min(replay_end_, end);
  notes_.change_whole();
}

std::uint64_t Cursor::finish(OffsetRange range) {
  const std::uint64_t added = answered_.add(range.first, range.last);
  if (added == 0) return 0;
  history_.cut(range.first, range.last);
  notes_.answered(range, answered_.floor());
  return added;
}

std::uint64_t Cursor::finish_below(Offset floor, Unfinished unfinished) {
  assert(floor > 0);
  forget_history({0, floor - 1}, unfinished);
  if (floor <= answered_.floor()) return 0;
  notes_.change();
  return answered_.add(answered_.floor(), floor - 1);
}

void Cursor::record_failure(const RedeliveryRange& range) {
  history_.cut(range.first, range.last);
  history_.insert(range.first, range.last,
                  {range.count, range.first_delivered_us, range.due_us, range.dead_reason});
  notes_.redelivery(range);
}

void Cursor::record_unless_finished(const RedeliveryRange& range, Unfinished unfinished) {
  set_history(range, unfinished);
  notes_.redelivery(range);
}

void Cursor::end_dead_round(OffsetRange range) {
  history_.cut(range.first, range.last);
  notes_.change();
}

void Cursor::note_matured_finished(OffsetRange range, Unfinished unfinished) {
  forget_history(range, {.dead_round = unfinished.dead_round});
  notes_.settled(range);
  notes_.change();
}

void Cursor::set_history(const RedeliveryRange& range, Unfinished unfinished) {
  const auto set = [&](Offset first, Offset last) {
    history_.cut(first, last);
    history_.insert(first, last,
                    {range.count, range.first_delivered_us, range.due_us, range.dead_reason});
  };
  Offset at = answered_.next_missing(range.first);
  while (at <= range.last) {
    const auto known = answered_.next_range(at);
    const Offset last = known ? std::min(range.last, known->first - 1) : range.last;
    set(at, last);
    at = answered_.next_missing(last + 1);
  }
  unfinished.matured->for_each_in(range.first, range.last, set);
  unfinished.dead_round->for_each_in(range.first, range.last, set);
}

void Cursor::forget_history(OffsetRange range, Unfinished kept) {
  std::vector<RangeMap<History>::Entry> entries;
  history_.cut(range.first, range.last, [&](const RangeMap<History>::Entry& entry) {
    const auto keep = [&](Offset from, Offset to) { entries.push_back({from, to, entry.value}); };
    for (const RangeMap<Nothing>* map : {kept.matured, kept.dead_round})
      if (map != nullptr) map->for_each_in(entry.first, entry.last, keep);
  });
  for (const auto& entry : entries) {
    history_.cut(entry.first, entry.last);  // A message can be in both sets.
    history_.insert(entry.first, entry.last, entry.value);
  }
}

// Joins the oldest ranges. A repeated acknowledgement between them then fails needlessly, but none
// is confirmed wrongly.
void Cursor::set_removed(OffsetRange range, bool is_removed) {
  constexpr std::size_t kMaxRemovedRanges = 16;
  removed_.cut(range.first, range.last);
  if (is_removed) removed_.insert(range.first, range.last);
  while (removed_.size() > kMaxRemovedRanges) {
    const Offset gap = removed_.lower(0)->last + 1;
    removed_.insert(gap, removed_.lower(gap)->first - 1);
  }
  notes_.change_removed();
}

// ---- The internal log ----

// Every change has these fields in full.
void Cursor::add_totals(CursorChange& change, Unfinished unfinished) const {
  change.floor = answered_.floor();
  change.start = start_;
  change.replay_end = replay_end_;
  change.dead_round = unfinished.dead_round->ranges();
  change.skipped = totals_.skipped;
  change.lost = totals_.lost;
  change.expired = totals_.expired;
  change.filtered = totals_.filtered;
  change.ttl_expired = totals_.ttl_expired;
  change.cancelled = totals_.cancelled;
}

CursorChange Cursor::take_change(CursorChange change, Unfinished unfinished) {
  assert(has_change());
  CursorNotes notes = std::exchange(notes_, {});
  if (notes.whole() || (notes.has_removed() && removed_.empty()))
    return state(std::move(change), unfinished);
  add_totals(change, unfinished);
  if (notes.has_removed()) change.removed = removed_.ranges();
  notes.move_to(change, *unfinished.matured, *unfinished.dead_round);
  return change;
}

CursorChange Cursor::state(CursorChange change, Unfinished unfinished) const {
  add_totals(change, unfinished);
  change.kind = CursorChange::Kind::kState;
  if (!injected(InjectedFault::kSnapshotWithoutRanges)) change.answered = answered_.ranges();
  change.matured = unfinished.matured->ranges();
  change.removed = removed_.ranges();
  change.redeliveries.reserve(history_.size());
  history_.for_each([&](const RangeMap<History>::Entry& entry) {
    change.redeliveries.push_back({entry.first, entry.last, entry.value.first_delivered_us,
                                   entry.value.count, entry.value.due_us, entry.value.dead_reason});
  });
  return change;
}

void Cursor::apply(const CursorChange& change, Unfinished unfinished) {
  if (is_replaced_by(change)) {
    answered_.reset(change.floor);
    history_.clear();
  } else {
    answered_.advance_floor(change.floor);
  }
  totals_ = {.skipped = change.skipped,
             .lost = change.lost,
             .expired = change.expired,
             .filtered = change.filtered,
             .ttl_expired = change.ttl_expired,
             .cancelled = change.cancelled};
  start_ = change.start;
  replay_end_ = change.replay_end;
  if (change.kind == CursorChange::Kind::kState || !change.removed.empty()) removed_.clear();
  for (const OffsetRange& range : change.removed) removed_.insert(range.first, range.last);
  for (const OffsetRange& range : change.answered) {
    answered_.add(range.first, range.last);
    forget_history(range, {.dead_round = unfinished.dead_round});
  }
  for (const RedeliveryRange& range : change.redeliveries) set_history(range, unfinished);
  if (answered_.floor() > 0) forget_history({0, answered_.floor() - 1}, unfinished);
}

}  // namespace andyx::server
