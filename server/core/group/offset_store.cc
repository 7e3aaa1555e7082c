#include "server/core/group/offset_store.h"

#include <algorithm>

#include "server/core/group/group_limits.h"
#include "server/core/group/group_record.h"

namespace andyx::server {
namespace {

constexpr std::size_t kPackedOffsetBytes =
    28;  // its vector can have a sixth more as spare capacity
constexpr std::size_t kOffsetTopicBytes = 256;

// The metadata of Kafka Streams varies in length, which must not stop a group at the limit.
std::size_t offset_extra_bytes(const auto& offset) {
  return offset.metadata.empty() && offset.retention_ms == 0
             ? 0
             : 80 + std::max<std::size_t>(offset.metadata.size(), 128);
}

}  // namespace

GroupError OffsetStore::check(const CommittedOffset& offset, ProducerId producer, Room room) const {
  if (offset.metadata.size() > limits::kMaxOffsetMetadataBytes)
    return GroupError::kMetadataTooLarge;
  std::size_t needed = offset_extra_bytes(offset);
  if (const auto before = find(offset.of)) {
    needed -= std::min(needed, offset_extra_bytes(*before));
  } else if (count_ >= limits::kMaxGroupOffsets) {
    return GroupError::kTooManyOffsets;
  } else {
    needed += kPackedOffsetBytes + (topics_.contains(offset.of.topic) ? 0 : kOffsetTopicBytes);
  }
  if (needed > room.committed_bytes) return GroupError::kTooManyOffsets;
  if (producer == 0) return GroupError::kNone;
  const auto pending = pending_.find({offset.of, producer});
  if (pending == pending_.end() && pending_.size() >= limits::kMaxGroupOffsets)
    return GroupError::kTooManyOffsets;
  const std::size_t freed = pending == pending_.end() ? 0 : stored_bytes(pending->second);
  return stored_bytes(offset) <= room.pending_bytes + freed ? GroupError::kNone
                                                            : GroupError::kTooManyOffsets;
}

TimeUs OffsetStore::next_time_us(TopicPartition of, TimeUs now_us) const {
  if (const auto committed = find(of)) now_us = std::max(now_us, committed->committed_us + 1);
  for (auto at = pending_.lower_bound({of, 0}); at != pending_.end() && at->first.first == of; ++at)
    now_us = std::max(now_us, at->second.committed_us + 1);
  return now_us;
}

std::uint32_t OffsetStore::repeated_since_s(const CommittedOffset& offset) const {
  const auto before = find(offset.of);
  if (!before || before->offset != offset.offset) return 0;
  if (before->repeated_since_s != 0) return before->repeated_since_s;
  return static_cast<std::uint32_t>(
      std::clamp<TimeUs>((before->committed_us / 1'000'000) + 1, 0, UINT32_MAX));
}

void OffsetStore::set_extras(TopicPartition of, Extras extras) {
  if (const auto before = extras_.extract(of))
    committed_bytes_ -= offset_extra_bytes(before.mapped());
  committed_bytes_ += offset_extra_bytes(extras);
  if (offset_extra_bytes(extras) > 0) extras_.emplace(of, std::move(extras));
}

void OffsetStore::put(const CommittedOffset& offset) {
  set_extras(offset.of, {offset.metadata, offset.retention_ms});
  std::vector<Packed>& offsets = topics_[offset.of.topic];
  const Packed packed{offset.of.partition, offset.leader_epoch, offset.offset, offset.committed_us,
                      offset.repeated_since_s};
  const auto at = std::ranges::lower_bound(offsets, packed.partition, {}, &Packed::partition);
  if (at != offsets.end() && at->partition == packed.partition) {
    *at = packed;
    return;
  }
  ++count_;
  committed_bytes_ += kPackedOffsetBytes + (offsets.empty() ? kOffsetTopicBytes : 0);
  const auto index = at - offsets.begin();
  if (offsets.size() == offsets.capacity())
    offsets.reserve(offsets.size() + offsets.size() / 6 + 2);
  offsets.insert(offsets.begin() + index, packed);
}

void OffsetStore::put_pending(ProducerId producer, const CommittedOffset& offset) {
  const auto [at, added] = pending_.try_emplace({offset.of, producer}, offset);
  if (!added) pending_bytes_ -= stored_bytes(std::exchange(at->second, offset));
  pending_bytes_ += stored_bytes(offset);
}

void OffsetStore::end_transaction(ProducerId producer, bool commit) {
  for (const CommittedOffset& offset : pending_of(producer)) {
    pending_bytes_ -= stored_bytes(offset);
    pending_.erase({offset.of, producer});
    const auto committed = find(offset.of);
    if (commit && (!committed || committed->committed_us < offset.committed_us)) put(offset);
  }
}

bool OffsetStore::erase(TopicPartition of) {
  const bool had_pending = has_pending(of);
  for (auto at = pending_.lower_bound({of, 0}); at != pending_.end() && at->first.first == of;) {
    pending_bytes_ -= stored_bytes(at->second);
    at = pending_.erase(at);
  }
  if (!find(of)) return had_pending;
  set_extras(of, {});
  std::vector<Packed>& offsets = topics_.at(of.topic);
  offsets.erase(std::ranges::lower_bound(offsets, of.partition, {}, &Packed::partition));
  --count_;
  committed_bytes_ -= kPackedOffsetBytes + (offsets.empty() ? kOffsetTopicBytes : 0);
  if (offsets.size() < offsets.capacity() / 2) offsets.shrink_to_fit();
  if (offsets.empty()) topics_.erase(of.topic);
  return true;
}

std::optional<CommittedOffset> OffsetStore::find(TopicPartition of) const {
  const auto topic = topics_.find(of.topic);
  if (topic == topics_.end()) return std::nullopt;
  const auto at = std::ranges::lower_bound(topic->second, of.partition, {}, &Packed::partition);
  if (at == topic->second.end() || at->partition != of.partition) return std::nullopt;
  CommittedOffset found{of, at->offset, at->leader_epoch, {}, at->committed_us};
  found.repeated_since_s = at->repeated_since_s;
  if (const auto extras = extras_.find(of); extras != extras_.end()) {
    found.metadata = extras->second.metadata;
    found.retention_ms = extras->second.retention_ms;
  }
  return found;
}

std::vector<CommittedOffset> OffsetStore::list(TopicId topic) const {
  std::vector<CommittedOffset> listed;
  const auto found = topics_.find(topic);
  if (found == topics_.end()) return listed;
  listed.reserve(found->second.size());
  for (const Packed& each : found->second) {
    listed.push_back({.of = {topic, each.partition},
                      .offset = each.offset,
                      .leader_epoch = each.leader_epoch,
                      .committed_us = each.committed_us,
                      .repeated_since_s = each.repeated_since_s});
  }
  return listed;
}

std::vector<TopicPartition> OffsetStore::partitions() const {
  std::vector<TopicPartition> all;
  all.reserve(count_ + pending_.size());
  for (const auto& [topic, offsets] : topics_) {
    for (const Packed& packed : offsets) all.push_back({topic, packed.partition});
  }
  for (const auto& [key, offset] : pending_) all.push_back(offset.of);
  return all;
}

bool OffsetStore::has_pending(TopicPartition of) const {
  const auto at = pending_.lower_bound({of, 0});
  return at != pending_.end() && at->first.first == of;
}

std::vector<CommittedOffset> OffsetStore::pending_of(ProducerId producer) const {
  std::vector<CommittedOffset> found;
  for (const auto& [key, offset] : pending_) {
    if (key.second == producer) found.push_back(offset);
  }
  return found;
}

}  // namespace andyx::server
