// The tiered objects that this node's readers want but cannot get, for the status and for repairs.
//
// Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>
#include "protocol/net/threads.h"
#include "server/core/backup/chunk_index.h"

namespace andyx::server {

struct UnreadableObject {
  std::string key{};
  ChunkSpan chunk{};  // has the offsets, and in `folder` the partition that uploaded them
  net::Instant since{};
  std::string error{};
};

class UnreadableObjects {
 public:
  static constexpr std::size_t kMaxObjects = 100;
  // A reader that is still waiting asks again within this time.
  static constexpr std::chrono::seconds kWantedFor{60};

  // Returns whether the object is new to the list.
  bool add(UnreadableObject object) {
    const std::scoped_lock lock(mutex_);
    const net::Instant now = net::steady_now();
    std::erase_if(entries_, [&](const auto& entry) { return entry.second.wanted_until <= now; });
    const auto found = entries_.find(object.key);
    const bool is_new = found == entries_.end();
    if (is_new && entries_.size() == kMaxObjects) return false;
    object.since = is_new ? now : found->second.object.since;
    Entry& entry = entries_[object.key];
    entry = {std::move(object), now + kWantedFor};
    return is_new;
  }

  void remove(const std::string& key) {
    const std::scoped_lock lock(mutex_);
    entries_.erase(key);
  }

  std::vector<UnreadableObject> list() const {
    const std::scoped_lock lock(mutex_);
    std::vector<UnreadableObject> objects;
    for (const auto& [key, entry] : entries_) {
      if (entry.wanted_until > net::steady_now()) objects.push_back(entry.object);
    }
    return objects;
  }

 private:
  struct Entry {
    UnreadableObject object;
    net::Instant wanted_until;
  };

  mutable std::mutex mutex_;
  std::map<std::string, Entry> entries_;
};

}  // namespace andyx::server
