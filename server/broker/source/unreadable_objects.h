// The tiered objects that this node's readers want but cannot get, for the status and for repairs.
//
// Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <mutex>
#include <optional>
#include <string>
#include <vector>
#include "protocol/net/threads.h"
#include "server/core/backup/chunk_index.h"

namespace andyx::server {

struct UnreadableObject {
  std::string key{};
  ChunkSpan chunk{};  // has the offsets, and in `folder` the partition that uploaded them
  net::Instant since{};
  std::string error{};
  Offset from = 0, to = 0;  // the part of `chunk` that a reader has asked for
};

class UnreadableObjects {
 public:
  static constexpr std::size_t kMaxEntries = 100;
  // A reader that is still waiting asks again within this time.
  static constexpr std::chrono::seconds kWantedFor{60};

  void add(UnreadableObject object);
  // Removes the entries that overlap these offsets, which a reader has just received.
  void remove(PartitionId folder, Offset from, Offset to);
  // Returns each object once.
  std::vector<UnreadableObject> list() const;
  bool contains(PartitionId folder, Offset offset) const;
  // Returns the object that has this offset, but only once per minute, and only for a limited
  // number of objects.
  std::optional<UnreadableObject> take_for_log(PartitionId folder, Offset offset);

 private:
  struct Entry {
    UnreadableObject object;
    net::Instant wanted_until;
  };

  mutable std::mutex mutex_;
  std::vector<Entry> entries_;       // the oldest one first
  std::vector<std::string> logged_;  // the keys of the current minute
  net::Instant logged_until_;
};

}  // namespace andyx::server
