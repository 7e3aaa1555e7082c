// ListOffsets: the ends of a partition's log, and offsets by timestamp.
#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "server/api/offsets.h"
#include "server/broker/session/session.h"
#include "server/kafka/data/handlers.h"
#include "server/kafka/data/offsets_topic.h"
#include "server/kafka/data/pending_response.h"
#include "server/kafka/data/requested_topic.h"

namespace andyx::server::kafka {
namespace {

using ListedOffset = wire::ListOffsetsResponse::ListOffsetsPartitionResponse;
using PendingOffsets = std::shared_ptr<PendingResponse<wire::ListOffsetsResponse>>;

// The timestamps with a special meaning.
constexpr std::int64_t kLatestTimestamp = -1, kEarliestTimestamp = -2, kMaxTimestamp = -3,
                       kEarliestLocalTimestamp = -4, kLatestTieredTimestamp = -5,
                       kEarliestPendingUploadTimestamp = -6;

MainEpoch epoch_at(const LogOffsets& offsets, Offset offset) {
  const auto& entries = offsets.epochs.entries();
  const auto later = std::ranges::upper_bound(entries, offset, {}, &EpochTable::Entry::start);
  return later == entries.begin() || offset == offsets.end ? offsets.epoch
                                                           : std::prev(later)->epoch;
}

void list_tiered_offset(const LogOffsets& offsets, std::int64_t timestamp, ListedOffset& result) {
  const bool is_latest = timestamp == kLatestTieredTimestamp;
  if (!offsets.uploaded || (is_latest && *offsets.uploaded <= offsets.start)) return;
  const Offset offset =
      is_latest ? *offsets.uploaded - 1 : std::max(*offsets.uploaded, offsets.start);
  result.offset = static_cast<std::int64_t>(offset);
  if (offset >= offsets.local_start)
    result.leader_epoch = static_cast<std::int32_t>(epoch_at(offsets, offset));
}

void list_end_of_log(const Admitted<Action::kOffsetList>& admitted, PartitionAtEpoch partition,
                     std::int64_t timestamp, Isolation isolation, const PendingOffsets& pending,
                     ListedOffset& result) {
  describe_offsets(
      admitted, partition, [pending, timestamp, isolation, &result](Result<LogOffsets> offsets) {
        result.error_code = offsets ? wire::ErrorCode::kNone : read_error_code_of(offsets.error());
        if (!offsets) return;
        if (timestamp <= kLatestTieredTimestamp)
          return list_tiered_offset(*offsets, timestamp, result);
        const bool latest = timestamp == kLatestTimestamp;
        const Offset last =
            isolation == Isolation::kReadCommitted ? offsets->stable : offsets->committed;
        const Offset first =
            timestamp == kEarliestLocalTimestamp ? offsets->local_start : offsets->start;
        const Offset offset = latest ? last : first;
        result.offset = static_cast<std::int64_t>(offset);
        if (offset < offsets->local_start) return;  // its epoch is only in the object store
        result.leader_epoch = static_cast<std::int32_t>(
            latest && offset == offsets->committed ? offsets->epoch : epoch_at(*offsets, offset));
      });
}

void list_by_timestamp(const Admitted<Action::kOffsetList>& admitted, PartitionAtEpoch partition,
                       std::int64_t timestamp, Isolation isolation, const PendingOffsets& pending,
                       ListedOffset& result) {
  look_up_timestamp(
      admitted, partition, timestamp == kMaxTimestamp ? std::nullopt : std::optional(timestamp),
      isolation, [pending, &result](Result<std::optional<batch::TimestampedOffset>> found) {
        result.error_code = found ? wire::ErrorCode::kNone : read_error_code_of(found.error());
        if (!found || !*found) return;
        result.offset = static_cast<std::int64_t>((*found)->offset);
        result.timestamp = (*found)->timestamp_ms;
        result.leader_epoch = static_cast<std::int32_t>((*found)->epoch);
      });
}

// Its records are not in the order of their timestamps, so a search by time finds the start.
void list_in_offsets_topic(const ExchangePtr& exchange,
                           const wire::ListOffsetsRequest::ListOffsetsTopic& wanted,
                           const PendingOffsets& pending, std::vector<ListedOffset>& results) {
  for (const auto& partition : wanted.partitions) {
    ListedOffset& result = results.emplace_back();
    result.partition_index = partition.partition_index;
    result.error_code = wire::ErrorCode::kNotLeaderOrFollower;
    read_offsets_topic(exchange, result.partition_index, {},
                       [pending, &result, is_latest = partition.timestamp == kLatestTimestamp](
                           const OffsetsBatch& read) {
                         result.error_code = read.error;
                         result.offset = is_latest ? read.end : read.start;
                       });
  }
}

}  // namespace

void list_offsets(ExchangePtr exchange, wire::ListOffsetsRequest request) {
  const auto pending = std::make_shared<PendingResponse<wire::ListOffsetsResponse>>(exchange);
  const Isolation isolation = isolation_of(request.isolation_level);
  std::set<std::pair<TopicId, std::int32_t>> seen;
  pending->response().topics.reserve(request.topics.size());
  for (const auto& wanted : request.topics) {
    const RequestedTopic topic(*exchange, wanted.name);
    const auto admitted = topic.admit<Action::kOffsetList>();
    auto& results = pending->response().topics.emplace_back();
    results.name = wanted.name;
    results.partitions.reserve(wanted.partitions.size());
    if (is_offsets_topic(exchange->session()->image(), exchange->name_space(), wanted.name)) {
      list_in_offsets_topic(exchange, wanted, pending, results.partitions);
      continue;
    }
    for (const auto& [index, leader_epoch, timestamp] : wanted.partitions) {
      ListedOffset& result = results.partitions.emplace_back();
      result.partition_index = index;
      result.error_code =
          admitted ? topic.check_partition(index, leader_epoch) : admitted.error().code;
      if (result.error_code != wire::ErrorCode::kNone) continue;
      if (!seen.emplace(topic.topic()->id, index).second) {
        result.error_code = wire::ErrorCode::kInvalidRequest;
        continue;
      }
      result.error_code = wire::ErrorCode::kNotLeaderOrFollower;
      // An outdated start is harmless, because retention can move it at any time.
      const PartitionAtEpoch partition{.index = static_cast<std::uint32_t>(index),
                                       .epoch = main_epoch_of(leader_epoch),
                                       .must_be_current = timestamp != kEarliestTimestamp &&
                                                          timestamp != kEarliestLocalTimestamp};
      switch (timestamp) {
        case kLatestTimestamp:
        case kEarliestTimestamp:
        case kEarliestLocalTimestamp:
        case kLatestTieredTimestamp:
        case kEarliestPendingUploadTimestamp:
          list_end_of_log(*admitted, partition, timestamp, isolation, pending, result);
          break;
        default:
          list_by_timestamp(*admitted, partition, timestamp, isolation, pending, result);
      }
    }
  }
}

}  // namespace andyx::server::kafka
