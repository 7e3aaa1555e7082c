#include "server/core/subscription/deferred_keys.h"

#include <algorithm>

namespace andyx::server {

bool DeferredKeys::released(std::uint32_t key) const {
  const Key* found = keys_.find(key);
  return found != nullptr && found->released;
}

bool DeferredKeys::precedes(std::uint32_t key, Offset offset) const {
  const Key* found = keys_.find(key);
  return found != nullptr && found->first <= offset;
}

void DeferredKeys::add(Offset offset, std::uint32_t key) {
  ranges_.insert(offset, offset);
  if (!contains(key)) keys_.at(key) = {.first = offset, .last = offset};
  Key& state = *keys_.find(key);
  const bool was_released = state.released;
  set_released(key, false);
  state.first = std::min(state.first, offset);
  state.last = std::max(state.last, offset);
  set_released(key, was_released);
}

void DeferredKeys::set_released(std::uint32_t key, bool released) {
  Key& state = *keys_.find(key);
  if (std::exchange(state.released, released) == released) return;
  if (!released) {
    released_.erase({state.last, key});
    if (reading_.erase(key) > 0)
      state.first = std::max(state.first, sweep_);
    else
      ahead_.erase({state.first, key});
    return;
  }
  if (state.first < sweep_) {
    for (const std::uint32_t other : std::exchange(reading_, {})) {
      Offset& first = keys_.find(other)->first;
      first = std::max(first, sweep_);
      ahead_.insert({first, other});
    }
    sweep_ = state.first;
  }
  released_.insert({state.last, key});
  ahead_.insert({state.first, key});
}

std::optional<Offset> DeferredKeys::next() const {
  if (released_.empty()) return std::nullopt;
  const Offset from = reading_.empty() ? ahead_.begin()->first : sweep_;
  const auto* range = ranges_.lower(from);
  if (range == nullptr) return std::nullopt;
  return std::max(range->first, from);
}

bool DeferredKeys::advance(std::uint32_t key) {
  const Offset offset = *next();
  sweep_ = offset + 1;
  for (; !ahead_.empty() && ahead_.begin()->first < sweep_; ahead_.erase(ahead_.begin()))
    reading_.insert(ahead_.begin()->second);
  if (!released(key)) return false;
  ranges_.cut(offset, offset);
  keys_.find(key)->first = offset + 1;
  return true;
}

std::optional<std::uint32_t> DeferredKeys::pop_finished() {
  if (released_.empty()) return std::nullopt;
  const auto [last, key] = *released_.begin();
  if (last >= next().value_or(kNoOffset)) return std::nullopt;
  set_released(key, false);
  keys_.erase(key);
  return key;
}

}  // namespace andyx::server
