#include "server/app/old_data.h"

#include <fmt/format.h>

#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/base/try.h"
#include "protocol/frame/oldest_release.h"
#include "server/app/cluster_entry.h"
#include "server/cluster/membership.h"
#include "server/cluster/prober.h"
#include "storage/data_directory.h"

namespace andyx::server {
namespace {

std::string steps_through_previous_release() {
  return fmt::format("run version {} on all nodes, and run andyx-cli cluster upgrade finish",
                     frame::kOldestRelease);
}

std::vector<Sighting> probe_known_peers(Node& node) {
  std::set<std::string> addresses;
  for (const KnownNode& known : read_known_nodes(node.config.data_dir))
    addresses.insert(known.address.text());
  for (const net::Address& address : node.config.join) addresses.insert(address.text());
  addresses.erase(node.advertise.text());
  std::vector<Sighting> targets;
  targets.reserve(addresses.size());
  for (const std::string& address : addresses) targets.push_back({.address = address});
  return probe_now(link_options(node), {}, false, std::move(targets));
}

Status check_peer_versions(Node& node, std::string_view oldest_version) {
  for (const Sighting& peer : probe_known_peers(node)) {
    if (peer.server_version.empty() ||
        !frame::is_older_release(peer.server_version, oldest_version))
      continue;
    return fail(ErrorCode::kUnsupportedVersion,
                fmt::format("the node at {} runs version {}, and its cluster has not finished an "
                            "upgrade to {}; nothing was changed",
                            peer.address, peer.server_version, frame::kOldestRelease),
                fmt::format("For a rolling upgrade, first {}. Otherwise, stop all nodes, and then "
                            "start them with this version.",
                            steps_through_previous_release()));
  }
  return {};
}

}  // namespace

Status check_upgrade(Node& node) {
  const Config& config = node.config;
  ANDYX_TRY(storage::check_format(config.data_dir));
  const auto format = storage::stored_format(config.data_dir);
  if (!format) return check_peer_versions(node, frame::kOldestRelease);
  if (*format >= storage::kOldestWrittenFormatVersion) return {};
  if (config.hold_upgrade) {
    return fail(ErrorCode::kUnsupportedVersion,
                fmt::format("cannot hold the upgrade of {}, because it has not finished an upgrade "
                            "to {}; nothing was changed",
                            config.data_dir, frame::kOldestRelease),
                fmt::format("First {}. Or stop all nodes, and start them without --hold-upgrade, "
                            "which cannot be undone.",
                            steps_through_previous_release()));
  }
  // The previous release may be holding this cluster at its old level.
  return check_peer_versions(node, ANDYX_VERSION);
}

Status check_served_level(const Image& image) {
  if (image.feature_level >= kOldestServedLevel) return {};
  return fail(
      ErrorCode::kUnsupportedVersion,
      fmt::format("a controller of an older version keeps the cluster at feature level {}, "
                  "but this version needs level {}",
                  std::to_underlying(image.feature_level), std::to_underlying(kOldestServedLevel)),
      fmt::format("First {}. Or stop all nodes, and then start them with this version.",
                  steps_through_previous_release()));
}

}  // namespace andyx::server
