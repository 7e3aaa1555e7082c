// The bounds of one Kafka group. Constants.
#pragma once

#include <cstddef>
#include <cstdint>

#include "protocol/base/limits.h"

namespace andyx::limits {

inline constexpr std::size_t kMaxGroupIdBytes =
    1'024;  // and the ids of its members and their racks
inline constexpr std::size_t kMaxGroupMembers = 10'000;
inline constexpr std::size_t kMaxGroupProtocols = 32;  // that one member offers
// Of all members of a group together: their ids and protocol metadata, and their assignments, in a
// group that fits into one message.
inline constexpr std::size_t kMaxGroupMemberBytes = 4 * kMiB;
inline constexpr std::size_t kMaxGroupAssignmentBytes = 3 * kMiB;
// Replaces kMaxGroupMemberBytes for a larger group, which is stored in fragments.
inline constexpr std::size_t kMaxFragmentedGroupMemberBytes = 64 * kMiB;
inline constexpr std::int32_t kMinSessionTimeoutMs = 1'000;
inline constexpr std::int32_t kMaxSessionTimeoutMs = 1'800'000;
// Of the topics that a consumer group with KIP-848, or a share group, subscribes to.
inline constexpr std::size_t kMaxGroupPartitions = 100'000;
inline constexpr std::size_t kMaxGroupPatternBytes = 4'096;

inline constexpr std::size_t kMaxGroupOffsets = 100'000;
inline constexpr std::size_t kMaxOffsetMetadataBytes = 4'096;

}  // namespace andyx::limits
