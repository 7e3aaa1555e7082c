// The named reasons for which a move is refused. Pure; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "tools/mirror/core/problems.h"

namespace andyx::mirror {

struct Reason {
  std::string_view code, remedy;
};

namespace reasons {
// clang-format off
inline constexpr Reason
    kNotCopied{"not_copied", "Start mirror run for this topic, and read its log."},
    kBehind{"behind", "Check that mirror run is running for this topic, or allow more time with --timeout."},
    kPartitionCount{"partition_count", "Delete the topic here, so that mirror run creates it with the source's partitions."},
    kStricterPolicy{"stricter_policy", "Raise or remove the value here."},
    kTopicsHidden{"topics_hidden", "At the source, grant the mirror's user Describe on all topics."},
    kStreamsTopic{"streams_topic", "Do that for mirror run too, or leave the group out with --groups."},
    kTopicNotSelected{"topic_not_selected", "Add the topic to --topics, also for mirror run, or leave the group out with --groups."},
    kGroupsHidden{"groups_hidden", "At the source, grant the mirror's user Describe on all groups, or list the groups in --groups without wildcards."},
    kCoordinatorOffline{"coordinator_offline", "Start the source's offline brokers, and repeat the command."},
    kGroupUnreadable{"group_unreadable", "At the source, grant the mirror's user Describe on the group, or leave it out with --groups."},
    kGroupNotFound{"group_not_found", "Check --groups and --topics."},
    kGroupActive{"group_active", "Stop its consumers. A member that has crashed or has a group.instance.id remains until its session expires. "
                                 "So does a Kafka Streams application that was closed cleanly, by default for 45 seconds."},
    kGroupUnsupported{"group_unsupported", "Give the application another group.id, and position that with andyx-cli group reset."},
    kShareGroup{"share_group", "Set share.auto.offset.reset here with andyx-cli group alter, and then these offsets with group reset."},
    kAheadHere{"ahead_here", "Unless the group has already moved here, run andyx-cli group delete or group reset here."},
    kActiveHere{"active_here", "Stop its consumers here."},
    kUnknownEnd{"unknown_end", "Position its groups with andyx-cli group reset, and send late records again with a producer."},
    kLateRecordsDeleted{"late_records_deleted", "Send them again from the application."},
    kKeyOrder{"key_order", "Check that the late records have other keys than those that were written here."};
// clang-format on
}  // namespace reasons

inline Reason reason_of(Problem problem) { return {code_of(problem), remedy_of(problem)}; }
// Returns the codes that --accept takes.
std::vector<std::string_view> acceptable_codes();

inline bool has_wildcard(std::string_view pattern) {
  return pattern.find_first_of("*?[") != std::string_view::npos;
}

struct Obstacle {
  // kPending: it ends when the applications have stopped and the copy has caught up.
  enum class Effect : std::uint8_t { kRefuses, kAccepted, kPending };
  Reason reason;
  std::string subject;  // the source's name of a topic or group, or empty
  std::string detail;
  std::optional<std::uint32_t> partition{};
  Effect effect = Effect::kRefuses;
};
using Obstacles = std::vector<Obstacle>;

// Sets their effects. `accepted` has entries of the form CODE or CODE:SUBJECT.
void weigh(Obstacles& obstacles, const std::vector<std::string>& accepted, bool is_rehearsal);
// Does the same for mirror groups, which is repeated while the applications run. Only a group that
// is known to be missing makes it fail.
void weigh_for_groups(Obstacles& obstacles);
bool refuses(const Obstacles& obstacles);

}  // namespace andyx::mirror
