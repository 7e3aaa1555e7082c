#include "server/broker/log/version_skip.h"

#include <algorithm>
#include <string>
#include <utility>

#include "protocol/base/try.h"
#include "protocol/text/numbers.h"
#include "server/base/log.h"
#include "server/broker/log/partition_log.h"
#include "server/core/batch/gaps_and_markers.h"

namespace andyx::server {

Result<TimeUs> read_copied_back_us(const storage::StorageShard& shard) {
  const auto row = shard.get(storage::Table::kMeta, kCopiedBackKey);
  ANDYX_TRY(row);
  return leading_number<TimeUs>(row->value_or(""));
}

void VersionSkip::plan(const Topic& topic, const PartitionCore& core) {
  if (std::exchange(planned_epoch_, core.epoch()) != core.epoch()) end_ = 0;
  planned_until_us_ = until_us_;
  // A clock that was far ahead must not cost millions of gaps.
  end_time_us_ = std::min(until_us_, net::wall_time_us() + limits::kMaxClockErrorUs);
  us_per_offset_ = us_per_skipped_offset(topic);
  const LostPeriod lost{lost_period_of(topic).since_us, end_time_us_, us_per_offset_};
  end_ = lost.next_offset(std::max(end_, core.end_offset()), core.last_append_time_us());
}

Status VersionSkip::append_gaps(PartitionLog& partition, PartitionCore& core) {
  constexpr auto kAcks = protocol::Acks::quorum;
  const EffectiveSettings& settings = partition.topic().effective;
  // A mirror chooses the offsets.
  if (!settings.key_index || (settings.read_only && partition.is_mirrored())) return {};
  if (planned_epoch_ != core.epoch() || planned_until_us_ != until_us_)
    plan(partition.topic(), core);
  const Offset first = core.end_offset();
  if (first >= end_ || !partition.messages().may_append(kAcks)) return {};
  while (core.end_offset() < end_) {
    const Offset from = core.end_offset(), to = std::min(end_, from + batch::kMaxGapOffsets);
    SharedBytes gap = batch::make_gap(from, to, 0, 0);
    const batch::Header header = *batch::read_header(gap.span());
    ANDYX_TRY(partition.messages().may_append(kAcks));
    const auto produced =
        core.produce(header, 0, end_time_us_ - static_cast<TimeUs>(end_ - to) * us_per_offset_);
    ANDYX_TRY(produced);
    partition.append(*produced, header, std::move(gap), kAcks, 0, Awaited::kYes);
    if (core.end_offset() != to)
      return fail(ErrorCode::kDiskFull, partition.describe() + ": storage rejected a write");
    partition.reader().skipped().add(from, to);
  }
  partition.prove_by_record([](const Status&) {});  // If it fails, the next record has the gaps.
  log::info("skipped the offsets that lost messages may have had as versions of keys",
            {{"partition", partition.describe()}, {"from", first}, {"to", end_}});
  return {};
}

}  // namespace andyx::server
