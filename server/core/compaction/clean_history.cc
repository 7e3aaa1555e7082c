#include "server/core/compaction/clean_history.h"

#include <algorithm>
#include <cstring>

#include "protocol/base/injected_fault.h"

namespace andyx::server {
namespace {

constexpr std::size_t kMaxHistoryEntries = 32;

}  // namespace

bool CleanHistory::add(Offset offset, TimeUs now_us, TimeUs retention_us) {
  if (offset <= newest()) return false;
  const Offset expired_to = expired(now_us, retention_us);
  std::erase_if(entries_, [&](const Entry& entry) { return entry.offset < expired_to; });
  const std::size_t size = entries_.size();
  if (size >= kMaxHistoryEntries ||
      (size >= 2 && now_us - entries_[size - 2].time_us < retention_us / 8))
    entries_.pop_back();
  entries_.push_back({offset, now_us});
  return true;
}

void CleanHistory::limit_to(Offset offset) {
  const auto first = std::ranges::lower_bound(entries_, offset, {}, &Entry::offset);
  if (first == entries_.end()) return;
  first->offset = offset;
  entries_.erase(std::next(first), entries_.end());
}

void CleanHistory::follow_clock(TimeUs now_us, TimeUs retention_us) {
  bool has_future = false;
  for (Entry& entry : entries_) {
    const TimeUs time_us = future_times_.effective(entry.time_us, now_us);
    if (now_us - time_us >= retention_us) entry.time_us = time_us;
    has_future = has_future || is_future(entry.time_us, now_us);
  }
  if (!has_future) future_times_ = {};
}

Offset CleanHistory::expired(TimeUs now_us, TimeUs retention_us) const {
  if (injected(InjectedFault::kTombstonesExpireAtOnce)) return newest();
  Offset offset = 0;
  for (const Entry& entry : entries_) {
    if (now_us - entry.time_us < retention_us) break;
    offset = entry.offset;
  }
  return offset;
}

std::string CleanHistory::encode() const {
  if (entries_.empty()) return {};
  return {reinterpret_cast<const char*>(entries_.data()), entries_.size() * sizeof(Entry)};
}

CleanHistory CleanHistory::decode(std::string_view row) {
  CleanHistory history;
  if (row.empty() || row.size() % sizeof(Entry) != 0) return history;
  history.entries_.resize(row.size() / sizeof(Entry));
  std::memcpy(history.entries_.data(), row.data(), row.size());
  return history;
}

}  // namespace andyx::server
