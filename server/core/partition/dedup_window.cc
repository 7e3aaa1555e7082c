#include "server/core/partition/dedup_window.h"

#include <algorithm>
#include <unordered_set>

namespace andyx::server {

void DedupWindow::set_window(std::uint32_t window_ms) {
  window_ms_ = window_ms;
  if (on()) return;
  entries_.clear();
  tables_.clear();
}

DedupWindow::Offsets& DedupWindow::table_of(std::uint64_t id) {
  constexpr std::size_t kTables = 64;
  if (tables_.empty()) tables_.resize(kTables);
  return tables_[id % tables_.size()];
}

void DedupWindow::forget(const Entry& entry) {
  Offsets& table = table_of(entry.id);
  const auto found = table.find(entry.id);
  if (found != table.end() && found->second == entry.offset) table.erase(found);
  // The buckets of a table that was once large are not counted as memory of the remaining ids.
  constexpr std::size_t kMinBuckets = 16;
  if (table.bucket_count() > 4 * table.size() + kMinBuckets) table.rehash(0);
}

DedupWindow::Forgotten DedupWindow::shrink(std::size_t max_ids, TimeUs now_us) {
  Forgotten early;
  for (; entries_.size() > max_ids; entries_.pop_front()) {
    forget(entries_.front());
    const auto age_ms =
        static_cast<std::uint64_t>(std::max<TimeUs>(now_us - entries_.front().append_time_us, 0)) /
        1'000;
    if (age_ms < window_ms_) early = {.count = early.count + 1, .youngest_age_ms = age_ms};
  }
  return early;
}

void DedupWindow::expire(TimeUs now_us) {
  const TimeUs window_us = TimeUs{window_ms_} * 1'000;
  while (!entries_.empty() &&
         now_us - future_times_.effective_first(entries_.front().append_time_us, now_us) >=
             window_us) {
    forget(entries_.front());
    entries_.pop_front();
  }
  if (!entries_.empty()) return;
  future_times_ = {};
  tables_.clear();  // A hash table does not release its buckets.
}

std::vector<RepeatedMessage> DedupWindow::find(std::span<const std::uint64_t> ids) const {
  std::vector<RepeatedMessage> repeated;
  std::unordered_set<std::uint64_t> here;
  for (std::uint32_t i = 0; i < ids.size(); ++i) {
    if (ids[i] == 0) continue;
    const Offsets* const table = tables_.empty() ? nullptr : &tables_[ids[i] % tables_.size()];
    if (table != nullptr && table->contains(ids[i]))
      repeated.push_back({i, table->at(ids[i])});
    else if (!here.insert(ids[i]).second)
      repeated.push_back({i, kNoOffset});
  }
  return repeated;
}

void DedupWindow::record(std::span<const std::uint64_t> ids, Offset base_offset,
                         TimeUs append_time_us) {
  if (!on()) return;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    if (ids[i] == 0) continue;
    entries_.push_back({ids[i], base_offset + i, append_time_us});
    table_of(ids[i])[ids[i]] = base_offset + i;
  }
}

void DedupWindow::restored(std::span<const std::uint64_t> ids, Offset base_offset,
                           TimeUs append_time_us) {
  if (!on()) return;
  const auto place = std::ranges::lower_bound(entries_, base_offset, {}, &Entry::offset);
  if (place != entries_.end() && place->offset < base_offset + ids.size()) return;  // known
  std::vector<Entry> added;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    if (ids[i] == 0) continue;
    added.push_back({ids[i], base_offset + i, append_time_us});
    table_of(ids[i]).emplace(ids[i], base_offset + i);
  }
  entries_.insert(place, added.begin(), added.end());
}

void DedupWindow::rollback(Offset from) {
  while (!entries_.empty() && entries_.back().offset >= from) {
    forget(entries_.back());
    entries_.pop_back();
  }
}

}  // namespace andyx::server
