// The metadata of the wide topic that was read last. Without it, reading each partition of a topic
// would fetch the metadata of all of them each time. Used only on the client's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "clients/cpp/src/cluster.h"

namespace andyx::client {

class RecentTopic {
 public:
  // Returns null unless the metadata of `path` was stored within the last second.
  const TopicMetadata* find(const std::string& path, std::uint64_t now_ms) const {
    return path == path_ && now_ms < expires_ms_ ? &metadata_ : nullptr;
  }

  // Ignores a topic with few partitions, whose metadata is cheap to fetch.
  void store(const std::string& path, const TopicMetadata& metadata, std::uint64_t now_ms) {
    if (metadata.partitions.size() < kMinPartitions) {
      if (path == path_) expires_ms_ = 0;
      return;
    }
    path_ = path;
    metadata_ = metadata;
    expires_ms_ = now_ms + kLifetimeMs;
  }

 private:
  static constexpr std::size_t kMinPartitions = 32;
  static constexpr std::uint64_t kLifetimeMs = 1'000;

  std::string path_;
  TopicMetadata metadata_;
  std::uint64_t expires_ms_ = 0;
};

}  // namespace andyx::client
