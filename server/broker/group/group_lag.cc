#include "server/broker/group/group_lag.h"

#include <algorithm>
#include <utility>

#include "protocol/batch/batch_reader.h"
#include "server/broker/group/group_positions.h"
#include "server/broker/log/partition_log.h"
#include "server/broker/log/visible_lag.h"
#include "server/broker/source/log_source.h"

namespace andyx::server {
namespace {

constexpr std::size_t kAgeSearchBytes = 65'536;
constexpr int kMaxFurtherAgeReads = 3;
constexpr std::size_t kMaxAppendTimes = 65'536;
constexpr long kMaxOwedSearches = 256;
// A consumer that starts at the end of the log needs a moment to find it.
constexpr TimeUs kConsumerStartUs = 3'000'000;
constexpr std::string_view kGroupLacksConsumer = "no consumer is attached";

AppendTimes::key_type append_time_key(const PartitionLog& partition, Offset offset) {
  return {partition.id(), partition.core().epoch(), offset};
}

std::uint64_t age_ms_of(TimeUs stored_us) {
  return static_cast<std::uint64_t>(std::max<TimeUs>(net::wall_time_us() - stored_us, 1'000)) /
         1'000;
}

// Reports the age of the first batch from `next` on that has messages, or else of the last batch
// that was read. A read ends at the stable offset, so the marker before it requires a further one.
void read_age(PartitionLog& partition, Offset offset, Offset next, int reads_left,
              std::function<void(std::uint64_t)> found) {
  const auto key = append_time_key(partition, offset);
  const AppendTimes& known = partition.loop_logs().append_times;
  if (const auto time = known.find(key); time != known.end()) return found(age_ms_of(time->second));
  auto report = [&partition, key, offset, reads_left,
                 is_cached = partition.reader().cached(offset) != nullptr,
                 found = std::move(found)](Result<batch::Runs> batches) mutable {
    if (!batches || batches->empty() || !partition.serving()) return;
    Result<batch::Header> header;
    for (const SharedBytes& bytes : *batches) {
      header = batch::read_header(bytes.span());
      if (!header) return;
      if (header->records() > 0) break;
    }
    if (header->records() == 0 && reads_left > 0 &&
        header->end_offset() < partition.core().committed_offset())
      return read_age(partition, offset, header->end_offset(), reads_left - 1, std::move(found));
    AppendTimes& times = partition.loop_logs().append_times;
    if (times.size() >= kMaxAppendTimes) times.clear();
    // An open transaction may still be aborted.
    if (!is_cached && header->base_offset < partition.core().stable_offset())
      times.emplace(key, header->append_time_us);
    found(age_ms_of(header->append_time_us));
  };
  partition.reader().peek(next, partition.reader().has_transactions() ? kAgeSearchBytes : 1,
                          std::move(report));
}

const GroupOnTopic::Member* member_with(const GroupOnTopic& group, std::uint32_t partition) {
  const auto found = std::ranges::find_if(group.members, [partition](const auto& one) {
    return std::ranges::find(one.partitions, partition) != one.partitions.end();
  });
  return found == group.members.end() ? nullptr : &*found;
}

bool keeps_restarting(const GroupOnTopic& group) {
  return group.restarted_us != 0 && net::wall_time_us() - group.restarted_us < kShortConsumerLifeUs;
}

// Returns the first offset that was or will be appended at `time_us` or later, if it is known. The
// time must have passed, so that the result is final.
std::optional<Offset> first_offset_from(PartitionLog& partition, TimeUs time_us,
                                        const std::shared_ptr<void>& keep) {
  LoopLogs& logs = partition.loop_logs();
  const OwedOffsets::key_type key{partition.id(), partition.core().epoch(), time_us};
  if (const auto known = logs.owed_offsets.find(key); known != logs.owed_offsets.end())
    return known->second;
  if (!partition.serving()) return std::nullopt;
  const auto remember = [&logs, key](Offset found) {
    if (logs.owed_offsets.size() >= kMaxAppendTimes) logs.owed_offsets.clear();
    return logs.owed_offsets.emplace(key, found).first->second;
  };
  const Offset end = partition.core().end_offset();
  if (partition.core().start_offset() >= end) return remember(end);
  if (logs.owed_searches.use_count() > kMaxOwedSearches) return std::nullopt;
  partition.location().query<Offset>(
      false, [time_us](const LogSource& log) { return log.find_time(time_us); },
      [remember, keep, search = logs.owed_searches](const Result<Offset>& found) {
        if (found) remember(*found);
      });
  return std::nullopt;
}

}  // namespace

std::optional<Offset> first_owed_offset(PartitionLog& partition, const GroupOnTopic& group,
                                        const std::shared_ptr<void>& keep) {
  if (const auto committed = group.offset_of(partition.index())) return committed;
  const TimeUs owed_us = group.first_assignment.since_us + kConsumerStartUs;
  if (partition.index() >= group.first_assignment.partitions || net::wall_time_us() <= owed_us ||
      (group.restarted_us != 0 && !keeps_restarting(group)))
    return std::nullopt;
  return first_offset_from(partition, owed_us, keep);
}

std::optional<Offset> group_position(PartitionLog& partition, const GroupOnTopic& group) {
  const PartitionCore& log = partition.core();
  const auto offset = group.offset_of(partition.index());
  if (offset && (*offset < log.start_offset() || *offset > log.end_offset()))
    return log.start_offset();
  return offset;
}

GroupLag group_lag(PartitionLog& partition, const GroupOnTopic& group) {
  const Offset start = partition.core().start_offset();
  const Offset end = std::max(start, partition.core().committed_offset());
  const auto position = group_position(partition, group);
  const Offset next = std::clamp(
      position ? *position : first_owed_offset(partition, group).value_or(end), start, end);
  const bool assigned = member_with(group, partition.index()) != nullptr;
  std::string_view state = next == end ? "nothing to deliver" : "";
  // The transaction may be the reason why the group has had nothing to commit.
  if (!position && is_held_by_transaction(partition)) state = kWaitsForTransaction;
  if (partition.reader().tiered().is_unreadable(next)) state = kWaitsForObjectStore;
  return {next, end - next, assigned ? state : kGroupLacksConsumer};
}

std::string_view group_state(PartitionLog& partition, const GroupLag& lag, std::uint64_t messages) {
  const Offset stable = partition.core().stable_offset();
  // A group that has passed the stable offset reads uncommitted records, so it does not wait.
  const bool is_at_stable =
      lag.next <= stable && stable + messages <= partition.core().committed_offset();
  const bool waits = lag.blocked.empty() && is_at_stable && is_held_by_transaction(partition);
  return waits ? kWaitsForTransaction : lag.blocked;
}

bool is_group_held_up(PartitionLog& partition, const GroupOnTopic& group, GroupLag lag,
                      std::uint64_t messages) {
  if (group.assigns_itself && lag.blocked == kGroupLacksConsumer) lag.blocked = {};
  return !group_state(partition, lag, messages).empty();
}

bool has_stopped_committing(const GroupOnTopic& group, std::uint64_t lag_ms) {
  return std::min(age_ms_of(group.committed_us), lag_ms) > kLongCommitIntervalMs;
}

std::uint64_t group_stall_ms(const GroupOnTopic& group, std::uint32_t partition,
                             std::uint64_t age_ms) {
  TimeUs since_us = net::wall_time_us() - static_cast<TimeUs>(age_ms * 1'000);
  // The consumers of a group can commit at different times.
  TimeUs passed_us = group.committed_us - (TimeUs{kLongCommitIntervalMs} * 1'000);
  if (const auto index = group.index_of(partition)) {
    since_us = std::max(since_us, group.advanced_us[*index]);
    passed_us = std::max(passed_us, group.consumer_committed_us[*index]);
  } else {
    const GroupOnTopic::Member* const member = member_with(group, partition);
    passed_us = std::max({passed_us, group.restarted_us, member ? member->committed_us : 0});
  }
  return static_cast<std::uint64_t>(std::max<TimeUs>(passed_us - since_us, 0)) / 1'000;
}

bool is_age_known(PartitionLog& partition, Offset offset) {
  return partition.reader().cached(offset) != nullptr ||
         partition.loop_logs().append_times.contains(append_time_key(partition, offset));
}

void find_age(PartitionLog& partition, Offset offset, std::function<void(std::uint64_t)> found) {
  if (!may_hide_offsets(partition, offset))
    return read_age(partition, offset, offset, 0, std::move(found));
  // Most consumers commit the offset of the marker that follows their last message.
  measure_lag_from(partition, offset,
                   [&partition, offset, found = std::move(found)](std::uint64_t messages) mutable {
                     if (messages > 0)
                       read_age(partition, offset, offset, kMaxFurtherAgeReads, std::move(found));
                   });
}

}  // namespace andyx::server
