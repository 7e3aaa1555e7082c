#include "server/core/metadata/distances.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "protocol/base/limits.h"
#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/cluster_scope.h"

namespace andyx::server {
namespace {

constexpr std::string_view kDistancePrefix = "store.distance ";

std::string distance_zone(const NodeRecord& node) {
  return node.zone.empty() ? fmt::format("#{}", node.id) : node.zone;
}

// Returns an empty string if a node is unknown.
std::string distance_key(const Image& image, NodeId from, NodeId to) {
  const auto one = image.find_node(from), other = image.find_node(to);
  if (!one || !other) return {};
  const std::string a = distance_zone(*one), b = distance_zone(*other);
  return fmt::format("{}{} {}", kDistancePrefix, std::min(a, b), std::max(a, b));
}

}  // namespace

std::optional<std::uint32_t> distance_ms(const Image& image, NodeId from, NodeId to) {
  const auto& values = cluster_settings(image).values;
  const auto found = values.find(distance_key(image, from, to));
  if (found == values.end()) return std::nullopt;
  return static_cast<std::uint32_t>(number_of(found->second));
}

bool is_new_distance(const Image& image, NodeId from, NodeId to, std::uint32_t ping_ms) {
  // A smaller gain is not worth an entry of the log.
  constexpr std::uint32_t kMinGainMs = 20;
  constexpr std::size_t kMaxSettings = std::size_t{8} * limits::kMaxNodes;
  if (image.feature_level < FeatureLevel::kVersion080) return false;
  if (const auto known_ms = distance_ms(image, from, to))
    return std::uint64_t{ping_ms} + kMinGainMs <= *known_ms;
  return image.find_node(from) && image.find_node(to) &&
         cluster_settings(image).values.size() < kMaxSettings;
}

void forget_unused_distances(Image& image) {
  std::set<std::string, std::less<>> zones;
  for (const NodeRecord& node : image.nodes) zones.insert(distance_zone(node));
  const auto is_unused = [&zones](const auto& setting) {
    std::string_view key = setting.first;
    if (!key.starts_with(kDistancePrefix)) return false;
    key.remove_prefix(kDistancePrefix.size());
    const std::size_t space = key.find(' ');
    return !zones.contains(key.substr(0, space)) || !zones.contains(key.substr(space + 1));
  };
  OwnSettings own = cluster_settings(image);
  if (std::erase_if(own.values, is_unused) > 0) put_cluster_settings(image, std::move(own));
}

Outcome RecordDistancesCommand::apply(Image& image, TimeUs) const {
  if (image.feature_level < FeatureLevel::kVersion080)
    return refused(ErrorCode::kUnsupportedVersion, "distances require a finished upgrade");
  forget_unused_distances(image);
  for (const MeasuredPing& ping : pings) {
    if (!is_new_distance(image, node_id, ping.to, ping.ms)) continue;
    OwnSettings own = cluster_settings(image);
    own.values[distance_key(image, node_id, ping.to)] = std::to_string(ping.ms);
    put_cluster_settings(image, std::move(own));
  }
  return {};
}

}  // namespace andyx::server
