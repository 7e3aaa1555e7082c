#include "storage/lost_stretches.h"

#include <algorithm>
#include <string>

#include "protocol/base/limits.h"

namespace andyx::storage {

LostStretches::OfLog::const_iterator LostStretches::beyond(const OfLog& stretches, Offset from) {
  auto found = stretches.upper_bound(from);
  if (found != stretches.begin() && std::prev(found)->second.to > from) --found;
  return found;
}

bool LostStretches::add(const LostStretch& stretch) {
  if (stretch.from >= stretch.to) return false;
  OfLog& known = logs_[stretch.log];
  LostStretch joined = stretch;
  auto at = beyond(known, stretch.from == 0 ? 0 : stretch.from - 1);
  if (at != known.end() && at->second.from <= stretch.from && at->second.to >= stretch.to)
    return false;
  const bool touches = at != known.end() && at->second.from <= stretch.to;
  if (!touches && size_ >= limits::kMaxLostStretches) return false;
  while (at != known.end() && at->second.from <= joined.to) {
    if (at->second.from < joined.from) {
      joined.from = at->second.from;
      joined.epoch = at->second.epoch;
      joined.append_time_us = at->second.append_time_us;
    }
    joined.to = std::max(joined.to, at->second.to);
    at = known.erase(at);
    --size_;
  }
  known.emplace(joined.from, joined);
  ++size_;
  ++changes_;
  return true;
}

bool LostStretches::remove(LogId log, Offset from, Offset to) {
  const auto of = logs_.find(log);
  if (of == logs_.end()) return false;
  OfLog& known = of->second;
  bool changed = false;
  for (auto at = beyond(known, from); at != known.end() && at->second.from < to;) {
    const LostStretch whole = at->second;
    at = known.erase(at);
    --size_;
    changed = true;
    LostStretch before = whole, after = whole;
    before.to = from;
    after.from = to;
    if (before.from < before.to) {
      known.emplace(before.from, before);
      ++size_;
    }
    if (after.from < after.to) {
      at = std::next(known.emplace(after.from, after).first);
      ++size_;
    }
  }
  if (known.empty()) logs_.erase(of);
  if (changed) ++changes_;
  return changed;
}

std::optional<LostStretch> LostStretches::next(LogId log, Offset from) const {
  const auto of = logs_.find(log);
  if (of == logs_.end()) return std::nullopt;
  const auto found = beyond(of->second, from);
  if (found == of->second.end()) return std::nullopt;
  return found->second;
}

std::optional<LostStretch> LostStretches::holding(LogId log, Offset offset) const {
  const auto found = next(log, offset);
  return found && found->from <= offset ? found : std::nullopt;
}

std::vector<LostStretch> LostStretches::of(LogId log) const {
  std::vector<LostStretch> out;
  if (const auto found = logs_.find(log); found != logs_.end()) {
    for (const auto& [from, stretch] : found->second) out.push_back(stretch);
  }
  return out;
}

std::vector<LostStretch> LostStretches::all() const {
  std::vector<LostStretch> out;
  out.reserve(size_);
  for (const auto& [log, stretches] : logs_) {
    for (const auto& [from, stretch] : stretches) out.push_back(stretch);
  }
  std::ranges::sort(out, [](const LostStretch& a, const LostStretch& b) {
    return a.log != b.log ? a.log < b.log : a.from < b.from;
  });
  return out;
}

std::unexpected<Error> lost_error(const LostStretch& stretch, Offset offset) {
  return std::unexpected(
      Error{.code = ErrorCode::kCorrupt,
            .message = "log " + std::to_string(stretch.log) + ": offset " + std::to_string(offset) +
                       " is in a corrupt range on disk (offsets " + std::to_string(stretch.from) +
                       " to " + std::to_string(stretch.to - 1) + "); the next intact offset is " +
                       std::to_string(stretch.to),
            .go_on_at = stretch.to});
}

std::unexpected<Error> not_lost(LogId log, Offset from, Offset to) {
  return fail(ErrorCode::kBadArgument, "log " + std::to_string(log) + ": offsets " +
                                           std::to_string(from) + " to " + std::to_string(to - 1) +
                                           " are not entirely within a lost range");
}

}  // namespace andyx::storage
