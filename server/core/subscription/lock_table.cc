#include "server/core/subscription/lock_table.h"

#include <algorithm>
#include <cassert>

#include "protocol/base/limits.h"

namespace andyx::server {

StreamId LockTable::holder(Offset offset) const {
  const Entry* const held = held_.lower(offset);
  return held != nullptr && held->first <= offset ? held->value.stream : 0;
}

std::vector<LockTable::Entry> LockTable::held_by(StreamId stream, OffsetRange range) const {
  std::vector<Entry> own;
  held_.for_each_in(range.first, range.last, [&](Offset first, Offset last) {
    const Lock& lock = held_.lower(first)->value;
    if (lock.stream == stream) own.push_back({first, last, lock});
  });
  return own;
}

bool LockTable::holds(StreamId stream, OffsetRange range) const {
  for (Offset at = range.first; at <= range.last; at = held_.lower(at)->last + 1) {
    if (holder(at) != stream) return false;
  }
  return true;
}

std::optional<OffsetRange> LockTable::first_foreign(StreamId stream, OffsetRange range) const {
  for (const Entry* held = held_.lower(range.first); held != nullptr && held->first <= range.last;
       held = held_.lower(held->last + 1)) {
    const OffsetRange part{std::max(held->first, range.first), std::min(held->last, range.last)};
    if (held->value.stream != stream && part.first <= part.last) return part;
  }
  return std::nullopt;
}

void LockTable::lock(OffsetRange range, const Lock& lock) {
  assert(lock.stream != 0);
  held_.insert(range.first, range.last, lock);
  note_deadline(lock.deadline_us);
}

void LockTable::extend(StreamId stream, OffsetRange range, TimeUs deadline_us) {
  for (const Entry& held : held_by(stream, range)) {
    held_.cut(held.first, held.last);
    lock({held.first, held.last}, {stream, held.value.delivered_us, deadline_us});
  }
}

void LockTable::note_deadline(TimeUs deadline_us) {
  if (deadline_us != 0 && (deadline_us_ == 0 || deadline_us < deadline_us_))
    deadline_us_ = deadline_us;
}

std::optional<TimeUs> LockTable::next_deadline_us() const {
  if (deadline_us_ == 0 || held_.empty()) return std::nullopt;
  return deadline_us_;
}

std::vector<OffsetRange> LockTable::find_expired(TimeUs now_us) {
  std::vector<OffsetRange> expired;
  if (deadline_us_ == 0 || now_us < deadline_us_) return expired;
  deadline_us_ = 0;
  held_.for_each([&](const Entry& held) {
    if (held.value.deadline_us != 0 && held.value.deadline_us <= now_us)
      expired.push_back({held.first, held.last});
    else
      note_deadline(held.value.deadline_us);
  });
  return expired;
}

void LockTable::note_deleted(OffsetRange range) {
  held_.for_each_in(range.first, range.last, [this](Offset first, Offset last) {
    orphans_.cut(first, last);
    if (orphans_.size() < limits::kMaxAnsweredRanges) orphans_.insert(first, last, holder(first));
  });
}

bool LockTable::is_orphan_of(StreamId stream, Offset offset) const {
  return orphans_.contains(offset) && orphans_.lower(offset)->value == stream;
}

std::vector<OffsetRange> LockTable::take_orphans(StreamId stream, OffsetRange range) {
  std::vector<OffsetRange> own;
  orphans_.for_each_in(range.first, range.last, [&](Offset first, Offset last) {
    if (orphans_.lower(first)->value == stream) own.push_back({first, last});
  });
  for (const OffsetRange& each : own) orphans_.cut(each.first, each.last);
  return own;
}

}  // namespace andyx::server
