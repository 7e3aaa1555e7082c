#include "server/core/partition/dedup_window.h"

#include <algorithm>
#include <iterator>
#include <unordered_set>

#include "protocol/base/limits.h"

namespace andyx::server {

void DedupWindow::set_window(std::uint32_t window_ms) {
  window_ms_ = window_ms;
  if (on()) return;
  entries_.clear();
  offsets_.clear();
}

void DedupWindow::forget(const Entry& entry) {
  const auto found = offsets_.find(entry.id);
  if (found != offsets_.end() && found->second == entry.offset) offsets_.erase(found);
}

void DedupWindow::expire(TimeUs now_us) {
  const TimeUs window_us = TimeUs{window_ms_} * 1'000;
  while (!entries_.empty() &&
         now_us - future_times_.effective_first(entries_.front().append_time_us, now_us) >=
             window_us) {
    forget(entries_.front());
    entries_.pop_front();
  }
  if (entries_.empty()) future_times_ = {};
}

std::vector<RepeatedMessage> DedupWindow::find(std::span<const std::uint64_t> ids) const {
  std::vector<RepeatedMessage> repeated;
  std::unordered_set<std::uint64_t> here;
  for (std::uint32_t i = 0; i < ids.size(); ++i) {
    if (ids[i] == 0) continue;
    if (const auto known = offsets_.find(ids[i]); known != offsets_.end())
      repeated.push_back({i, known->second});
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
    offsets_[ids[i]] = base_offset + i;
    if (entries_.size() <= limits::kMaxDedupIdsPerPartition) continue;
    forget(entries_.front());
    entries_.pop_front();
  }
}

void DedupWindow::restored(std::span<const std::uint64_t> ids, Offset base_offset,
                           TimeUs append_time_us) {
  if (!on()) return;
  auto place = std::ranges::lower_bound(entries_, base_offset, {}, &Entry::offset);
  if (place != entries_.end() && place->offset < base_offset + ids.size()) return;  // known
  for (std::size_t i = 0; i < ids.size(); ++i) {
    if (ids[i] == 0) continue;
    place = std::next(entries_.insert(place, {ids[i], base_offset + i, append_time_us}));
    offsets_.emplace(ids[i], base_offset + i);
  }
  while (entries_.size() > limits::kMaxDedupIdsPerPartition) {
    forget(entries_.front());
    entries_.pop_front();
  }
}

void DedupWindow::rollback(Offset from) {
  while (!entries_.empty() && entries_.back().offset >= from) {
    forget(entries_.back());
    entries_.pop_back();
  }
}

}  // namespace andyx::server
