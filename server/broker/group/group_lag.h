// The position of a Kafka group in one partition, in the terms of a subscription.
//
// Thread: the partition's loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "protocol/base/ids.h"

namespace andyx::server {

class PartitionLog;
struct GroupOnTopic;

// Returns the group's committed offset, limited to the log. An offset beyond the end stems from
// before a restore or a data loss, and counts as the start, because it proves nothing about this
// log.
std::optional<Offset> group_position(PartitionLog& partition, const GroupOnTopic& group);

// Returns the first offset that the group has yet to commit, which can be outside the log. Without
// a commit, it is that of the first message after the partition was assigned. It returns nothing if
// no message is owed to the group, or while it searches for that one. The search holds `keep`.
std::optional<Offset> first_owed_offset(PartitionLog& partition, const GroupOnTopic& group,
                                        const std::shared_ptr<void>& keep = {});

struct GroupLag {
  Offset next = 0;  // the end of the log if nothing is owed to the group
  std::uint64_t messages = 0;
  std::string_view blocked;  // a text of protocol/base/blocked_reason.h
};
GroupLag group_lag(PartitionLog& partition, const GroupOnTopic& group);

// Returns the state to show, given the number of `messages` that measure_lag_from() has counted.
std::string_view group_state(PartitionLog& partition, const GroupLag& lag, std::uint64_t messages);

// Returns whether anything but the group's own consumers keeps it from advancing.
bool is_group_held_up(PartitionLog& partition, const GroupOnTopic& group, GroupLag lag,
                      std::uint64_t messages);

// Some sinks commit only every few minutes.
inline constexpr std::uint64_t kLongCommitIntervalMs = 900'000;

// Returns whether the group has not committed for longer than any healthy one, since the oldest
// message of its lag arrived.
bool has_stopped_committing(const GroupOnTopic& group, std::uint64_t lag_ms);

// Returns for how long the partition's consumer has kept committing or restarting while it left the
// oldest message, which is `age_ms` old, where it was. The time between commits does not count.
std::uint64_t group_stall_ms(const GroupOnTopic& group, std::uint32_t partition,
                             std::uint64_t age_ms);

// Returns whether find_age() probably needs no read from disk.
bool is_age_known(PartitionLog& partition, Offset offset);

// Calls `found` with the age of the message at `offset`, possibly later. It is not called if the
// message cannot be read.
void find_age(PartitionLog& partition, Offset offset, std::function<void(std::uint64_t ms)> found);

}  // namespace andyx::server
