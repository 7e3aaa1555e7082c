// The offsets of one group, whatever its protocol: the committed ones, and those that are pending
// in transactions. They are keyed by topic id, so a topic that is deleted and created again starts
// without any. Pure; one thread.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "server/core/group/group_requests.h"

namespace andyx::server {

class OffsetStore {
 public:
  // By how much committed_bytes() and pending_bytes() may grow.
  struct Room {
    std::size_t committed_bytes = 0, pending_bytes = 0;
  };

  // Returns whether put(), or put_pending() if `producer` is not 0, would stay within the limits.
  GroupError check(const CommittedOffset& offset, ProducerId producer, Room room) const;
  // Returns the time for a new offset: `now_us`, or more if that is needed to make it the latest.
  TimeUs next_time_us(TopicPartition of, TimeUs now_us) const;
  // Returns CommittedOffset::repeated_since_s for a new offset.
  std::uint32_t repeated_since_s(const CommittedOffset& offset) const;
  void put(const CommittedOffset& offset);
  void put_pending(ProducerId producer, const CommittedOffset& offset);
  // Drops the producer's pending offsets. With `commit`, each replaces an older committed offset.
  void end_transaction(ProducerId producer, bool commit);
  // Erases the committed offset and all pending ones. Returns false if there were none.
  bool erase(TopicPartition of);

  std::optional<CommittedOffset> find(TopicPartition of) const;
  // Returns the topics with committed offsets, in ascending order.
  auto topics() const { return std::views::keys(topics_); }
  // Returns the committed offsets on a topic in ascending order, without their metadata.
  std::vector<CommittedOffset> list(TopicId topic) const;
  // Returns the partitions of all committed and pending offsets, possibly with repetitions.
  std::vector<TopicPartition> partitions() const;
  bool has_pending(TopicPartition of) const;
  std::vector<CommittedOffset> pending_of(ProducerId producer) const;

  bool empty() const { return topics_.empty() && pending_.empty(); }
  std::size_t committed_bytes() const { return committed_bytes_; }
  std::size_t pending_bytes() const { return pending_bytes_; }

 private:
#pragma pack(push, 4)
  struct Packed {
    std::uint32_t partition = 0;
    std::int32_t leader_epoch = 0;
    std::int64_t offset = 0;
    TimeUs committed_us = 0;
    std::uint32_t repeated_since_s = 0;
  };
#pragma pack(pop)

  struct Extras {
    std::string metadata;
    std::int64_t retention_ms = 0;
  };

  void set_extras(TopicPartition of, Extras extras);

  std::map<TopicId, std::vector<Packed>> topics_;  // each in the order of partitions
  std::map<TopicPartition, Extras> extras_;        // only if there are any
  std::map<std::pair<TopicPartition, ProducerId>, CommittedOffset> pending_;
  std::size_t count_ = 0, committed_bytes_ = 0, pending_bytes_ = 0;
};

}  // namespace andyx::server
