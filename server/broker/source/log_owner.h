// Which topic the stored state of a partition belongs to. Logs and rows are stored under the
// partition id alone, and restored metadata can assign that id to another topic. One row per
// partition therefore records the owner of both logs and of all other rows.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/core/metadata/image.h"
#include "storage/storage_shard.h"

namespace andyx::server {

class WriteQueue;

// A value; usable from any thread.
struct LogOwner {
  TopicId topic = 0;  // 0: unknown
  std::uint32_t index = 0;
  TimeUs created_us = 0;             // of the topic; an upper bound if the topic is unknown
  std::uint64_t excluded_group = 0;  // an Image::group that the unknown topic is not part of
  std::string path{};

  static LogOwner of(const Topic& topic, const PartitionRecord& record);
  // Returns the owner of a log that has no row, and whose id `image` has yet to assign. No topic
  // that is created later can claim that log, but a topic of a restored backup can.
  static LogOwner unknown_to(const Image& image, TimeUs now_us);
  // Returns an owner that matches nothing if the row is malformed.
  static LogOwner decode(std::string_view row);

  // Returns whether `claimant`, a partition of `image`, may use the state of this owner.
  bool matches(const LogOwner& claimant, const Image& image) const;
  storage::StatePut row(PartitionId id) const;
  std::string describe() const;

  bool operator==(const LogOwner&) const = default;
};

// Fails with kCorrupt if the stored state of the partition belongs to another topic. Otherwise it
// records the owner if necessary, together with the other writes of this loop iteration. State
// without an owner, as versions before 0.4.0 stored it, is adopted. Call it on the partition's
// loop.
Status claim_logs(const storage::StorageShard& shard, WriteQueue& writes, const Image& image,
                  const Topic& topic, const PartitionRecord& record);

}  // namespace andyx::server
