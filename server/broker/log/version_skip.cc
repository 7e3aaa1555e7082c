#include "server/broker/log/version_skip.h"

#include <algorithm>
#include <utility>

#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "server/base/log.h"
#include "server/broker/log/partition_log.h"
#include "server/core/batch/gaps_and_markers.h"

namespace andyx::server {
namespace {

constexpr auto kGapAcks = protocol::Acks::quorum;
constexpr Offset kSkipStepOffsets = Offset{1'024} * batch::kMaxGapOffsets;

// Both the plan and the gaps depend on the clock.
Status check_clock_for_gaps(const PartitionLog& partition) {
  return partition.loop().node().clock.check_append(partition.replication().replicas.size());
}

}  // namespace

void VersionSkip::require(TimeUs until_us) {
  required_until_us_ = std::max(required_until_us_, until_us);
  checked_position_ = 0;
}

Offset VersionSkip::missing_offsets(const PartitionLog& partition) {
  const Topic& topic = partition.topic();
  // A mirror chooses the offsets.
  if (!topic.effective.key_index || (topic.effective.read_only && partition.is_mirrored()))
    return 0;
  const PartitionCore& core = partition.core();
  const Image& image = partition.loop().image();
  if (std::exchange(planned_epoch_, core.epoch()) != core.epoch()) {
    planned_ = {};
    checked_position_ = end_ = step_end_ = 0;
  }
  if (std::exchange(checked_position_, image.position) != image.position) {
    LostPeriod lost = lost_period_of(image, topic);
    lost.until_us = std::max(lost.until_us, required_until_us_);
    if (lost.until_us > planned_.until_us || lost.since_us < planned_.since_us) {
      planned_ = lost;
      // This clock can be slightly behind the one that has dated the topic and its predecessor.
      const TimeUs clock_us = net::wall_time_us();
      const TimeUs now_us =
          std::clamp(topic.created_us, clock_us, clock_us + limits::kMaxClockErrorUs);
      end_ =
          std::max(end_, lost.next_offset(core.end_offset(), core.last_append_time_us(), now_us));
    }
  }
  return end_ - std::min(end_, core.end_offset());
}

Status VersionSkip::append_gaps(PartitionLog& partition, PartitionCore& core) {
  if (!partition.topic().effective.key_index || !partition.messages().may_append(kGapAcks))
    return {};
  ANDYX_TRY(check_clock_for_gaps(partition));
  if (missing_offsets(partition) == 0) return {};
  // Until then, the internal log cannot record the gaps, and they would count as messages.
  if (!partition.serving()) return std::unexpected(partition.not_main());
  // Each retry of a producer would otherwise build all gaps again.
  if (partition.disks().is_full(partition.id()))
    return fail(ErrorCode::kDiskFull, partition.describe() + ": the node's disk is nearly full");
  return append_gaps_to(end_, partition, core);
}

bool VersionSkip::append_step(PartitionLog& partition, PartitionCore& core) {
  if (!partition.serving() || !check_clock_for_gaps(partition) ||
      missing_offsets(partition) <= kSkipStepOffsets)
    return false;
  // If nothing can be stored or committed, producers must get their error.
  if (partition.topic().effective.read_only || core.end_offset() < step_end_ ||
      !partition.messages().may_append(kGapAcks) || partition.loop().draining() ||
      !partition.check_not_isolated() || partition.disks().is_full(partition.id()))
    return false;
  if (core.committed_offset() >= step_end_) {
    step_end_ = core.end_offset() + kSkipStepOffsets;
    static_cast<void>(append_gaps_to(step_end_, partition, core));  // The next call notices that.
  }
  return true;
}

// A gap has the present time. Otherwise, retention could delete it before a Kafka consumer has
// passed it, which would reset that consumer. But a main of version 0.7.0 completes an interrupted
// skip only if each gap has the time that corresponds to its end.
Status VersionSkip::append_gaps_to(Offset end, PartitionLog& partition, PartitionCore& core) {
  const bool has_present_time = partition.loop().image().feature_level >= FeatureLevel::kVersion080;
  const TimeUs now_us = partition.read_clock();
  while (core.end_offset() < end) {
    const Offset from = core.end_offset(), to = std::min(end, from + batch::kMaxGapOffsets);
    SharedBytes gap = batch::make_gap(from, to, 0, 0);
    const batch::Header header = *batch::read_header(gap.span());
    ANDYX_TRY(partition.messages().may_append(kGapAcks));
    const TimeUs corresponding_us = std::min(planned_.until_us, now_us) -
                                    (static_cast<TimeUs>(end_ - to) * planned_.us_per_offset);
    const auto produced = core.produce(header, 0, has_present_time ? now_us : corresponding_us);
    ANDYX_TRY(produced);
    partition.append(*produced, header, std::move(gap), kGapAcks, 0, Awaited::kYes);
    if (core.end_offset() != to)
      return fail(ErrorCode::kDiskFull, partition.describe() + ": storage rejected a write");
    partition.reader().skipped().add(from, to);
  }
  partition.prove_by_record([](const Status&) {});  // If it fails, the next record has the gaps.
  if (end == end_)
    log::info("skipped the offsets that lost messages may have had as versions of keys",
              {{"partition", partition.describe()}, {"to", end}});
  return {};
}

}  // namespace andyx::server
