// OffsetForLeaderEpoch: where the records of an epoch end. Consumers use it after a failover to
// detect that the log was truncated below their position.
#include <algorithm>
#include <memory>
#include <optional>

#include "server/api/offsets.h"
#include "server/kafka/data/handlers.h"
#include "server/kafka/data/pending_response.h"
#include "server/kafka/data/requested_topic.h"

namespace andyx::server::kafka {
namespace {

std::optional<EpochTable::End> end_of_epoch(const LogOffsets& offsets, std::int32_t leader_epoch) {
  if (leader_epoch < 0) return std::nullopt;
  const auto epoch = static_cast<MainEpoch>(leader_epoch);
  if (epoch > offsets.epoch) return std::nullopt;
  // Epochs start at 1, and some clients send 0 if they know none.
  if (epoch == offsets.epoch || epoch == 0) return EpochTable::End{epoch, offsets.end};
  // An epoch before all known ones ends where they start. Without an offset, the consumer would
  // reset its position.
  const Offset known_from =
      std::max(offsets.local_start, offsets.epochs.end_through(epoch, offsets.end));
  return offsets.epochs.end_of(epoch, offsets.end).value_or(EpochTable::End{epoch, known_from});
}

}  // namespace

void offset_for_leader_epoch(ExchangePtr exchange, wire::OffsetForLeaderEpochRequest request) {
  const auto pending =
      std::make_shared<PendingResponse<wire::OffsetForLeaderEpochResponse>>(exchange);
  pending->response().topics.reserve(request.topics.size());
  for (const auto& wanted : request.topics) {
    const RequestedTopic topic(*exchange, wanted.topic);
    const auto admitted = topic.admit<Action::kOffsetList>();
    auto& results = pending->response().topics.emplace_back();
    results.topic = wanted.topic;
    results.partitions.reserve(wanted.partitions.size());
    for (const auto& partition : wanted.partitions) {
      auto& result = results.partitions.emplace_back();
      result.partition = partition.partition;
      result.error_code =
          admitted ? topic.check_partition(partition.partition, partition.current_leader_epoch)
                   : admitted.error().code;
      if (result.error_code != wire::ErrorCode::kNone) continue;
      result.error_code = wire::ErrorCode::kNotLeaderOrFollower;
      const auto index = static_cast<std::uint32_t>(partition.partition);
      // An epoch that this node does not know may be that of a later main.
      const MainEpoch wanted_epoch = main_epoch_of(partition.leader_epoch);
      const bool is_unknown =
          wanted_epoch == 0 || wanted_epoch > topic.topic()->partitions()[index].main_epoch;
      describe_offsets(
          *admitted,
          {.index = index,
           .epoch = main_epoch_of(partition.current_leader_epoch),
           .must_be_current = is_unknown},
          [pending, &result, leader_epoch = partition.leader_epoch](Result<LogOffsets> offsets) {
            result.error_code =
                offsets ? wire::ErrorCode::kNone : read_error_code_of(offsets.error());
            if (!offsets) return;
            if (const auto end = end_of_epoch(*offsets, leader_epoch)) {
              result.leader_epoch = static_cast<std::int32_t>(end->epoch);
              result.end_offset = static_cast<std::int64_t>(end->end);
            }
          });
    }
  }
}

}  // namespace andyx::server::kafka
