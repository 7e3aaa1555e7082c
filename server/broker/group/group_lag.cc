#include "server/broker/group/group_lag.h"

#include <algorithm>
#include <utility>

#include "protocol/batch/batch_reader.h"
#include "server/broker/group/group_positions.h"
#include "server/broker/partition/partition.h"

namespace andyx::server {

GroupLag group_lag(Partition& partition, const GroupOnTopic& group) {
  const Offset start = partition.core().start_offset();
  const Offset end = std::max(start, partition.core().committed_offset());
  const auto committed = group.offsets.find(partition.index());
  const bool has_offset = committed != group.offsets.end() && committed->second >= 0;
  const Offset next =
      has_offset ? std::clamp(static_cast<Offset>(committed->second), start, end) : start;
  const bool assigned = std::ranges::any_of(group.members, [&](const GroupOnTopic::Member& one) {
    return std::ranges::find(one.partitions, partition.index()) != one.partitions.end();
  });
  const std::string_view state = next == end ? "nothing to deliver" : "";
  return {next, end - next, assigned ? state : "no consumer is attached"};
}

void find_age(Partition& partition, Offset offset, std::function<void(std::uint64_t)> found) {
  partition.reader().peek(
      offset, 1, [found = std::move(found)](Result<std::vector<SharedBytes>> batches) {
        if (!batches || batches->empty()) return;
        const auto header = batch::read_header(batches->front().span());
        if (!header) return;
        const TimeUs age_us = std::max<TimeUs>(net::wall_time_us() - header->append_time_us, 1'000);
        found(static_cast<std::uint64_t>(age_us) / 1'000);
      });
}

}  // namespace andyx::server
