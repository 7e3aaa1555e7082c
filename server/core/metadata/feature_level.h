// The feature level of a cluster: which commands, settings and formats it may use. The controller
// raises it when every registered node supports the higher level, unless a node holds the upgrade.
// It never falls. Until it rises, the nodes write nothing that the previous release would misread,
// not even to their own disks. Values; usable from any thread.
#pragma once

#include <cstdint>

namespace andyx::server {

// A level is named after the version that introduces it. Stored metadata can have a lower number,
// and an empty image has 0; replay_rules.h says what differs there.
enum class FeatureLevel : std::uint32_t { kVersion070 = 5, kVersion080 = 6 };

// The level of the previous release. A controller raises a lower one before it writes anything
// else, and no node serves below it.
inline constexpr FeatureLevel kOldestServedLevel = FeatureLevel::kVersion070;
// The highest level that this program supports.
inline constexpr FeatureLevel kSupportedFeatureLevel = FeatureLevel::kVersion080;

}  // namespace andyx::server
