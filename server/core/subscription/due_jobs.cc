#include "server/core/subscription/due_jobs.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace andyx::server {
namespace {

void decrement(std::uint64_t& count) { count -= std::min<std::uint64_t>(count, 1); }

}  // namespace

DueJobs::Ranges& DueJobs::make_ranges() {
  if (!ranges_) ranges_ = std::make_unique<Ranges>();
  return *ranges_;
}

void DueJobs::apply(const CursorChange& change, bool replaces) {
  if (replaces) ranges_.reset();
  cursor_ = change.due_cursor;
  passed_ = change.delayed;
  for (const OffsetRange& range : change.answered) remove(range, [](const auto&) {});
  for (const OffsetRange& range : change.matured) {
    make_ranges().matured.cut(range.first, range.last);
    ranges_->matured.insert(range.first, range.last);
  }
}

void DueJobs::rewind(Offset from, DueKey min_cursor) {
  cursor_ = std::max(cursor_, min_cursor);
  passed_ = 0;
  remove({from, kNoOffset}, [](const auto&) {});
}

// ---- Admitting ----

void DueJobs::note_passed(DueKey row) {
  if (is_cancelled(row.offset)) return;
  ++passed_;
  if (recount_ && recount_->covers(row)) ++recount_->passed;
}

std::vector<Offset> DueJobs::admit(std::span<const DueKey> rows, DueKey cursor, Scope scope) {
  assert(cursor > cursor_);
  std::vector<Offset> admitted;
  for (const DueKey& row : rows) {
    assert(row <= cursor);
    // The recount that follows each deletion finds out whether a deleted message had been passed.
    if (row <= cursor_ || row.offset < scope.first || is_cancelled(row.offset)) continue;
    // Delivery reaches a message that it has not passed, after a restart also among passed ones.
    if (!scope.answered->contains(row.offset)) continue;
    decrement(passed_);
    if (recount_ && recount_->covers(row)) decrement(recount_->passed);
    if (matured().contains(row.offset)) continue;
    make_ranges().matured.insert(row.offset, row.offset);
    ranges_->maturing.insert(row.offset, row.offset);
    admitted.push_back(row.offset);
  }
  cursor_ = cursor;
  return admitted;
}

RangeMap<Nothing> DueJobs::take_maturing() {
  return ranges_ ? std::exchange(ranges_->maturing, {}) : RangeMap<Nothing>{};
}

void DueJobs::withhold(OffsetRange range) {
  if (ranges_) ranges_->maturing.cut(range.first, range.last);
}

void DueJobs::note_cancelled(DueKey row, bool is_passed) {
  assert(row > cursor_ && is_cancelled(row.offset));
  if (is_passed) decrement(passed_);
  if (not_due_) decrement(*not_due_);
  if (!recount_ || !recount_->covers(row)) return;
  decrement(recount_->not_due);
  if (is_passed) decrement(recount_->passed);
}

// ---- Counting ----

void DueJobs::forget_counts() {
  not_due_.reset();
  recount_.reset();
}

void DueJobs::add_not_due(std::uint64_t messages, Offset end) {
  not_due_end_ = std::max(not_due_end_, end);
  if (not_due_) *not_due_ += messages;
  if (recount_) recount_->not_due += messages;
}

void DueJobs::became_due(std::span<const DueKey> rows, Offset end, Scope scope) {
  if (!not_due_) return;
  for (const DueKey& row : rows) {
    if (row.offset >= scope.first && row.offset < end && !is_cancelled(row.offset))
      decrement(*not_due_);
  }
}

void DueJobs::begin_recount(Offset end) {
  recount_ = Recount{.end = end, .position = {}};
  miscounted_ = false;
}

void DueJobs::recount(std::span<const DueKey> rows, DueKey horizon, Scope scope) {
  if (!recount_ || rows.empty()) return;
  for (const DueKey& row : rows) {
    if (row.offset < scope.first || row.offset >= recount_->end || is_cancelled(row.offset))
      continue;
    if (row > horizon) ++recount_->not_due;
    not_due_end_ = std::max(not_due_end_, row.offset + 1);
    if (row > cursor_ && scope.answered->contains(row.offset)) ++recount_->passed;
  }
  recount_->position = rows.back();
}

void DueJobs::end_recount() {
  if (!recount_) return;
  not_due_ = recount_->not_due;
  passed_ = recount_->passed;
  recount_.reset();
}

}  // namespace andyx::server
