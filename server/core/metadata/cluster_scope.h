// The scope that stands for the whole cluster. It holds only the default retention policy, and is
// in Image::scopes only while one is set. Its level is above that of tenants, so no list of scopes
// includes it, and LevelPath::parse() rejects its path, so no other command can address it.
// Pure; any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "server/core/metadata/effective.h"

namespace andyx::server {

inline constexpr std::string_view kClusterPath = "*";  // as in a grant

inline LevelPath cluster_scope() { return {Level{}, std::string(kClusterPath)}; }

// Returns the cluster's default retention policy, if one is set.
std::optional<FoundRetention> default_retention(const Image& image);

// Returns the policy that a topic with the settings `own` has unless it sets one itself: that of
// the nearest scope, or else the cluster's default, which skips internal and compacted topics.
std::optional<FoundRetention> inherited_retention(const Image& image, const TopicName& name,
                                                  const OwnSettings& own);

}  // namespace andyx::server
