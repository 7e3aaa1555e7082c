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
  if (lapsed_.empty()) return;
  std::vector<RangeMap<Lapse>::Entry> lapsed;
  lapsed_.cut(range.first, range.last, [&](const auto& entry) { lapsed.push_back(entry); });
  for (const auto& entry : lapsed)
    lapsed_.insert(entry.first, entry.last, {.timeouts = entry.value.timeouts});
}

void LockTable::extend(StreamId stream, OffsetRange range, TimeUs deadline_us) {
  for (const Entry& held : held_by(stream, range)) {
    held_.cut(held.first, held.last);
    lock({held.first, held.last}, {stream, held.value.delivered_us, deadline_us});
  }
  for (auto at = leftovers_.lower_bound(range.first);
       at != leftovers_.end() && at->first <= range.last; ++at) {
    if (at->second.lock.stream == stream) at->second.lock.deadline_us = deadline_us;
  }
}

void LockTable::note_deadline(TimeUs deadline_us) {
  if (deadline_us != 0 && (deadline_us_ == 0 || deadline_us < deadline_us_))
    deadline_us_ = deadline_us;
}

std::optional<TimeUs> LockTable::next_deadline_us() const {
  if (deadline_us_ == 0 || (held_.empty() && leftovers_.empty())) return std::nullopt;
  return deadline_us_;
}

LockTable::Expired LockTable::find_expired(TimeUs now_us) {
  Expired expired;
  if (deadline_us_ == 0 || now_us < deadline_us_) return expired;
  deadline_us_ = 0;
  const auto has_expired = [&](const Lock& lock) {
    if (lock.deadline_us != 0 && lock.deadline_us <= now_us) return true;
    note_deadline(lock.deadline_us);
    return false;
  };
  held_.for_each([&](const Entry& held) {
    if (has_expired(held.value)) expired.locks.push_back(held);
  });
  std::erase_if(leftovers_, [&](const auto& entry) {
    if (!has_expired(entry.second.lock)) return false;
    expired.keys.push_back(entry.second.key);
    return true;
  });
  return expired;
}

std::uint32_t LockTable::add_lapse(OffsetRange range, const Lapse& lapse) {
  // The window keeps them below this number, but rejected claims do not pass through the window.
  if (lapsed_.size() >= 2 * std::size_t{limits::kMaxAnsweredRanges}) return 0;
  std::uint32_t highest = 0;
  for (Offset at = range.first; at <= range.last;) {
    Lapse sum = lapse;
    Offset last = range.last;
    if (const auto* known = lapsed_.lower(at)) {
      last = std::min(last, known->first <= at ? known->last : known->first - 1);
      if (known->first <= at) sum.timeouts += known->value.timeouts;
    }
    lapsed_.cut(at, last);
    lapsed_.insert(at, last, sum);
    highest = std::max(highest, sum.timeouts);
    at = last + 1;
  }
  return highest;
}

bool LockTable::is_lapsed(OffsetRange range) const {
  for (Offset at = range.first; at <= range.last; at = lapsed_.lower(at)->last + 1) {
    if (!lapsed_.contains(at)) return false;
  }
  return true;
}

bool LockTable::held_last(StreamId stream, OffsetRange range) const {
  for (Offset at = range.first; at <= range.last;) {
    if (holder(at) == stream)
      at = held_.lower(at)->last + 1;
    else if (lapsed_.contains(at) && lapsed_.lower(at)->value.last_holder == stream)
      at = lapsed_.lower(at)->last + 1;
    else
      return false;
  }
  return true;
}

void LockTable::add_leftover(Offset offset, const Lock& lock, std::uint32_t key) {
  assert(key != 0 && !leftovers_.contains(offset));
  leftovers_.emplace(offset, Leftover{lock, key});
}

bool LockTable::has_leftovers_of(StreamId stream) const {
  return std::ranges::any_of(
      leftovers_, [stream](const auto& entry) { return entry.second.lock.stream == stream; });
}

bool LockTable::move_leftover(Offset offset, StreamId from, const Lock& to) {
  const auto found = leftovers_.find(offset);
  if (found == leftovers_.end() || found->second.lock.stream != from) return false;
  found->second.lock = to;
  note_deadline(to.deadline_us);
  return true;
}

std::vector<std::uint32_t> LockTable::take_leftovers(StreamId stream, OffsetRange range) {
  std::vector<std::uint32_t> keys;
  for (auto at = leftovers_.lower_bound(range.first);
       at != leftovers_.end() && at->first <= range.last;) {
    const bool is_own = at->second.lock.stream == stream;
    if (is_own) keys.push_back(at->second.key);
    at = is_own ? leftovers_.erase(at) : std::next(at);
  }
  return keys;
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
