#include "server/broker/source/unreadable_objects.h"

#include <algorithm>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

namespace andyx::server {
namespace {

bool lacks_offsets(const UnreadableObject& object, PartitionId folder, Offset from, Offset to) {
  return object.chunk.folder == folder && object.from < to && from < object.to;
}

}  // namespace

void UnreadableObjects::add(UnreadableObject object) {
  const std::scoped_lock lock(mutex_);
  const net::Instant now = net::steady_now();
  std::erase_if(entries_, [&](const Entry& entry) { return entry.wanted_until <= now; });
  for (Entry& entry : entries_) {
    if (entry.object.from != object.from || entry.object.key != object.key) continue;
    object.since = entry.object.since;
    entry = {std::move(object), now + kWantedFor};
    return;
  }
  object.since = now;
  if (entries_.size() < kMaxEntries) entries_.push_back({std::move(object), now + kWantedFor});
}

void UnreadableObjects::remove(PartitionId folder, Offset from, Offset to) {
  const std::scoped_lock lock(mutex_);
  std::erase_if(entries_,
                [&](const Entry& entry) { return lacks_offsets(entry.object, folder, from, to); });
}

std::vector<UnreadableObject> UnreadableObjects::list() const {
  const std::scoped_lock lock(mutex_);
  std::vector<UnreadableObject> objects;
  for (const auto& [object, wanted_until] : entries_) {
    if (wanted_until > net::steady_now() &&
        std::ranges::count(objects, object.key, &UnreadableObject::key) == 0)
      objects.push_back(object);
  }
  return objects;
}

bool UnreadableObjects::contains(PartitionId folder, Offset offset) const {
  const std::scoped_lock lock(mutex_);
  return std::ranges::any_of(entries_, [&](const Entry& entry) {
    return lacks_offsets(entry.object, folder, offset, offset + 1) &&
           entry.wanted_until > net::steady_now();
  });
}

std::optional<UnreadableObject> UnreadableObjects::take_for_log(PartitionId folder, Offset offset) {
  constexpr std::size_t kMaxLinesPerMinute = 20;
  const std::scoped_lock lock(mutex_);
  if (const net::Instant now = net::steady_now(); now >= logged_until_) {
    logged_.clear();
    logged_until_ = now + std::chrono::minutes(1);
  }
  if (logged_.size() == kMaxLinesPerMinute) return std::nullopt;
  for (const Entry& entry : entries_) {
    if (!lacks_offsets(entry.object, folder, offset, offset + 1) ||
        std::ranges::count(logged_, entry.object.key) > 0)
      continue;
    logged_.push_back(entry.object.key);
    return entry.object;
  }
  return std::nullopt;
}

}  // namespace andyx::server
