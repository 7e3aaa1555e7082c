#include "server/app/old_data.h"

#include <fmt/format.h>

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/try.h"
#include "protocol/frame/oldest_release.h"
#include "server/app/applied_metadata.h"
#include "server/app/cluster_entry.h"
#include "server/app/cluster_survey.h"
#include "server/app/fork.h"
#include "server/cluster/membership.h"
#include "server/cluster/prober.h"
#include "storage/data_directory.h"

namespace andyx::server {
namespace {

std::string steps_through_previous_release() {
  return fmt::format(
      "start this node with version {0}, upgrade all other nodes to {0}, and run "
      "andyx-cli cluster upgrade finish",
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

std::unexpected<Error> reject_old_peer(const Sighting& peer) {
  return fail(
      ErrorCode::kUnsupportedVersion,
      fmt::format("the node at {} runs version {}, and the cluster is below feature level {}",
                  peer.address, peer.server_version, std::to_underlying(kOldestServedLevel)),
      fmt::format("For a rolling upgrade, first {}. Otherwise, stop all nodes, and then "
                  "start them with this version.",
                  steps_through_previous_release()));
}

bool runs_older_version(const Sighting& peer) {
  return !peer.server_version.empty() &&
         frame::is_older_release(peer.server_version, ANDYX_VERSION);
}

// The previous release can hold its cluster at an old level.
Status check_cluster_to_join(Node& node) {
  for (const Sighting& peer : probe_known_peers(node)) {
    if (!runs_older_version(peer)) continue;
    if (frame::is_before_oldest_release(peer.server_version) ||
        ask_feature_level(link_options(node), *net::Address::parse(peer.address))
                .value_or(kOldestServedLevel) < kOldestServedLevel)
      return reject_old_peer(peer);
  }
  return {};
}

Status check_may_raise_level(Node& node) {
  if (node.config.hold_upgrade) {
    return fail(
        ErrorCode::kUnsupportedVersion,
        fmt::format("cannot hold the upgrade of {}, because its data is below feature level {}",
                    node.config.data_dir, std::to_underlying(kOldestServedLevel)),
        fmt::format("First {}. Or stop all nodes, and start them without --hold-upgrade, "
                    "which cannot be undone.",
                    steps_through_previous_release()));
  }
  for (const Sighting& peer : probe_known_peers(node)) {
    if (runs_older_version(peer)) return reject_old_peer(peer);
  }
  return {};
}

}  // namespace

Status check_upgrade(Node& node) {
  ANDYX_TRY(storage::check_format(node.config.data_dir));
  const auto format = storage::stored_format(node.config.data_dir);
  if (format >= storage::kOldestWrittenFormatVersion) return {};
  Status status = format ? check_may_raise_level(node) : check_cluster_to_join(node);
  if (!status) status.error().message += "; nothing was changed";
  return status;
}

Status check_upgrade_of_metadata(Node& node) {
  const auto applied = read_applied_image(*node.shard);
  if (!applied || !*applied || check_served_level(**applied)) return {};
  // A very large image is not stored, so this one can be from long ago.
  const auto mark = read_applied_mark(*node.shard);
  if (!mark || !*mark || (*mark)->position != (*applied)->position) return {};
  // A fork has a new level, and the nodes that it knows belong to the original cluster.
  const auto fork = read_fork(*node.shard);
  return fork && *fork ? Status{} : check_may_raise_level(node);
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
