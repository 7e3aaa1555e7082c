// What the other nodes have found out about a node that is online. The numbers are stored in the
// metadata and sent in heartbeats. A value type.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <utility>

namespace andyx::server {

// If several apply, the last one counts.
enum class NodeVerdict : std::uint8_t { kHealthy, kStarting, kUnreachable, kUnstable, kSlow };
inline constexpr std::array<std::string_view, 5> kVerdictNames{"healthy", "starting", "unreachable",
                                                               "unstable", "slow"};

constexpr std::string_view verdict_name(NodeVerdict verdict) {
  const auto index = std::to_underlying(verdict);
  return index < kVerdictNames.size() ? kVerdictNames[index] : "unknown";
}

// Returns whether the followers of such a node cannot fetch from it.
constexpr bool stops_fetches(NodeVerdict verdict) {
  return verdict == NodeVerdict::kStarting || verdict == NodeVerdict::kUnreachable;
}

// Returns whether commits should not wait for such a node.
constexpr bool delays_commits(NodeVerdict verdict) { return verdict >= NodeVerdict::kUnstable; }

}  // namespace andyx::server
