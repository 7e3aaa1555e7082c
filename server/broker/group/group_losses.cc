#include "server/broker/group/group_losses.h"

#include <algorithm>
#include <utility>

#include "server/broker/group/group_lag.h"
#include "server/broker/group/group_positions.h"
#include "server/broker/log/partition_log.h"

namespace andyx::server {

// The counters do not survive a restart, but an offset below the start of the log does. A single
// missing offset is usually the marker of a transaction.
std::uint64_t expired_for_group(PartitionLog& partition, const GroupOnTopic& group) {
  const Offset start = partition.core().start_offset();
  const std::uint64_t missing = partition.reader().skipped().others_in(
      first_owed_offset(partition, group).value_or(start), start);
  const auto& counts = partition.loop().topic_counters().of(partition.topic_id()).expired_by_group;
  std::uint64_t counted = 0;
  if (const auto found = counts.find(group.name);
      found != counts.end() && found->second.contains(partition.index()))
    counted = found->second.at(partition.index());
  return std::max(counted, missing > 1 ? missing : 0);
}

void GroupLosses::add(const Deletion& deletion) {
  const Deletion other = uncounted_.value_or(deletion);
  uncounted_ = {std::min(other.from, deletion.from), std::max(other.to, deletion.to),
                other.has_markers || deletion.has_markers};
}

void GroupLosses::count_if_due() {
  CoreLoop& loop = partition_.loop();
  if (!uncounted_ || !next_count_ms_ || loop.net_loop().now_ms() < *next_count_ms_) return;
  next_count_ms_.reset();
  loop.node().group_positions->latest(loop, [this, weak = partition_.weak_from_this(),
                                             deletion = *std::exchange(uncounted_, std::nullopt)](
                                                const Result<KnownGroups>& groups) {
    if (weak.expired()) return;
    next_count_ms_ = 0;
    if (!groups) return add(deletion);
    count(deletion, **groups);
  });
}

void GroupLosses::count(const Deletion& deletion, const GroupsByTopic& groups) {
  constexpr std::uint64_t kPausePerGroupMs = 10;
  CoreLoop& loop = partition_.loop();
  const TopicId topic = partition_.topic_id();
  const auto monitored = groups.monitored(partition_.topic());
  next_count_ms_ = loop.net_loop().now_ms() + kPausePerGroupMs * monitored.size();
  auto& counts = loop.topic_counters().of(topic).expired_by_group;
  if (counts.size() > 2 * monitored.size()) {
    auto all = std::exchange(counts, {});
    for (const auto& group : monitored) counts.insert(all.extract(group->name));
  }
  for (const auto& group : monitored) {
    const Offset next = first_owed_offset(partition_, *group).value_or(deletion.to);
    // Most consumers commit the offset of the marker that follows their last message.
    if (next + (deletion.has_markers ? 1 : 0) >= deletion.to) continue;
    const std::uint64_t lost =
        partition_.reader().skipped().others_in(std::max(next, deletion.from), deletion.to);
    if (lost == 0) continue;
    counts[group->name][partition_.index()] += lost;
    report_(lost, group->name);
  }
}

}  // namespace andyx::server
