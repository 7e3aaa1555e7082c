#include "server/core/subscription/suspects.h"

#include <algorithm>
#include <utility>

namespace andyx::server {
namespace {

constexpr std::uint32_t kEndsOfSuspect = 2;
// Suspects answered in a row until the rest is acquitted: consumers end for reasons of their own,
// too, and with them all that was sent ahead.
constexpr std::uint64_t kMostTested = 10'000;
constexpr int kMostLookedAt = 100;  // for one that nothing of its key goes before

}  // namespace

bool Suspects::doubt(OffsetRange& range, TimeUs first_delivered_us) {
  std::uint32_t ends = 0;
  if (const auto* known = doubts_.lower(range.first)) {
    const bool doubted = known->first <= range.first;
    if (doubted) ends = known->value.ends;
    range.last = std::min(range.last, doubted ? known->last : known->first - 1);
  }
  if (ends == kEndsOfSuspect) {
    range.last = range.first;
    return false;
  }
  doubts_.cut(range.first, range.last);
  doubts_.insert(range.first, range.last, {ends + 1, first_delivered_us});
  return true;
}

void Suspects::suspect(Offset offset, TimeUs first_delivered_us) {
  doubts_.insert(offset, offset, {kEndsOfSuspect, first_delivered_us});
}

void Suspects::trust(Offset first, Offset last) {
  doubts_.cut(first, last);
  if (first <= last_delivered_ && last_delivered_ <= last) last_delivered_ = kNoOffset;
}

bool Suspects::wait(const OffsetRange& range) {
  const auto* known = doubts_.lower(range.first);
  if (known == nullptr || known->first > range.first || known->value.ends < kEndsOfSuspect)
    return false;
  waiting_.insert(range.first, range.last);
  return true;
}

Offset Suspects::first_suspect(const OffsetRange& range) const {
  for (const auto* known = doubts_.lower(range.first);
       known != nullptr && known->first <= range.last; known = doubts_.lower(known->last + 1))
    if (known->value.ends == kEndsOfSuspect) return std::max(known->first, range.first);
  return kNoOffset;
}

std::optional<Offset> Suspects::next(const KeyOrder* keys) const {
  int looked_at = 0;
  for (auto* entry = waiting_.lower(0); entry != nullptr; entry = waiting_.lower(entry->last + 1))
    for (Offset at = entry->first; at <= entry->last; ++at) {
      if (keys == nullptr || keys->alone(at)) return at;
      if (++looked_at == kMostLookedAt) return std::nullopt;
    }
  return std::nullopt;
}

void Suspects::delivered(Offset offset) {
  ++tested_;
  last_delivered_ = offset;
  waiting_.cut(offset, offset);
}

bool Suspects::tested_enough() const { return tested_ >= kMostTested; }

RangeMap<Nothing> Suspects::acquit() {
  doubts_.clear();
  last_delivered_ = kNoOffset;
  return std::exchange(waiting_, {});
}

}  // namespace andyx::server
