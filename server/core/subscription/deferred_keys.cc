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
  const bool was_released = released(key);
  set_released(key, false);
  Key& state = *keys_.find(key);
  state.first = std::min(state.first, offset);
  state.last = std::max(state.last, offset);
  set_released(key, was_released);
}

void DeferredKeys::set_released(std::uint32_t key, bool released) {
  Key& state = *keys_.find(key);
  if (std::exchange(state.released, released) == released) return;
  if (!released) {
    released_.erase({state.last, key});
    return;
  }
  sweep_ = released_.empty() ? state.first : std::min(sweep_, state.first);
  released_.insert({state.last, key});
}

std::optional<Offset> DeferredKeys::next() const {
  const auto* range = released_.empty() ? nullptr : ranges_.lower(sweep_);
  if (range == nullptr) return std::nullopt;
  return std::max(range->first, sweep_);
}

bool DeferredKeys::advance(std::uint32_t key) {
  const Offset offset = *next();
  sweep_ = offset + 1;
  if (!released(key)) return false;
  ranges_.cut(offset, offset);
  keys_.find(key)->first = offset + 1;
  return true;
}

std::optional<std::uint32_t> DeferredKeys::pop_finished() {
  if (released_.empty()) return std::nullopt;
  const auto [last, key] = *released_.begin();
  if (last >= next().value_or(kNoOffset)) return std::nullopt;
  released_.erase(released_.begin());
  keys_.erase(key);
  return key;
}

}  // namespace andyx::server
