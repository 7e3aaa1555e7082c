#include "server/core/group/offset_store.h"

#include "server/core/group/group_limits.h"
#include "server/core/group/group_record.h"

namespace andyx::server {

GroupError OffsetStore::check(const CommittedOffset& offset, std::size_t room_bytes) const {
  if (offset.metadata.size() > limits::kMaxOffsetMetadataBytes)
    return GroupError::kMetadataTooLarge;
  const CommittedOffset* before = find(offset.of);
  if (before == nullptr && offsets_.size() >= limits::kMaxGroupOffsets)
    return GroupError::kTooManyOffsets;
  const std::size_t freed = before == nullptr ? 0 : stored_bytes(*before);
  return stored_bytes(offset) <= room_bytes + freed ? GroupError::kNone
                                                    : GroupError::kTooManyOffsets;
}

void OffsetStore::put(const CommittedOffset& offset) {
  const auto [at, added] = offsets_.try_emplace(offset.of, offset);
  if (!added) {
    bytes_ -= stored_bytes(at->second);
    at->second = offset;
  }
  bytes_ += stored_bytes(offset);
}

bool OffsetStore::erase(TopicPartition of) {
  const auto found = offsets_.find(of);
  if (found == offsets_.end()) return false;
  bytes_ -= stored_bytes(found->second);
  offsets_.erase(found);
  return true;
}

const CommittedOffset* OffsetStore::find(TopicPartition of) const {
  const auto found = offsets_.find(of);
  return found == offsets_.end() ? nullptr : &found->second;
}

std::vector<const CommittedOffset*> OffsetStore::list(TopicId topic) const {
  std::vector<const CommittedOffset*> found;
  for (auto at = offsets_.lower_bound({topic, 0});
       at != offsets_.end() && (topic == 0 || at->first.topic == topic); ++at)
    found.push_back(&at->second);
  return found;
}

}  // namespace andyx::server
