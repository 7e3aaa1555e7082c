// The committed offsets of one group, whatever its protocol. They are keyed by topic id, so a topic
// that is deleted and created again starts without any. Pure; one thread.
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "server/core/group/group_requests.h"

namespace andyx::server {

class OffsetStore {
 public:
  // Returns whether put() would stay within the limits and use at most `room_bytes` more memory.
  GroupError check(const CommittedOffset& offset, std::size_t room_bytes) const;
  void put(const CommittedOffset& offset);
  // Returns false if there was no such offset.
  bool erase(TopicPartition of);

  const CommittedOffset* find(TopicPartition of) const;  // null if there is none
  // Returns the offsets on `topic`, or on all topics if it is 0, in ascending order.
  std::vector<const CommittedOffset*> list(TopicId topic = 0) const;

  bool empty() const { return offsets_.empty(); }
  std::size_t bytes() const { return bytes_; }

 private:
  std::map<TopicPartition, CommittedOffset> offsets_;
  std::size_t bytes_ = 0;
};

}  // namespace andyx::server
