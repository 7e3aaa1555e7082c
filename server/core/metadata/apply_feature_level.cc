// Raising the cluster's feature level, and rejecting what needs a higher one.
//
// Level 1 enables several settings, the count of discarded messages, zones, growth to three
// replicas, replacing a disk, changing the addresses of all nodes, queues, retry settings, the
// monitor permission, Kafka clients and ACLs, compaction, the default retention policy, null
// values, and topic names that start with a dot or have more than 128 characters.
//
// Level 2 enables backups and tiering, the schema registry, storage format 6, incremental producer
// snapshots, groups with more than 4 MiB of member metadata, producer ids that survive a restore, a
// partition's recovery from a wrong clock, Kafka's operating features, empty header names, filters,
// temporary subscriptions, changing groups without a Kafka client, additional disks, a rate for
// balancing, an even spread of a failed node's mains, combined metadata entries, and the empty
// grant, also if a scope is deleted.
//
// docs/operate/upgrade.md lists what level 3 enables.
#include <string>
#include <utility>

#include "server/core/metadata/apply_commands.h"
#include "server/core/metadata/key_versions.h"

namespace andyx::server {
namespace {

std::string level_text(FeatureLevel level) { return std::to_string(std::to_underlying(level)); }

}  // namespace

Status require_feature_level(const Image& image, FeatureLevel needed, std::string_view what) {
  if (needed <= image.feature_level) return {};
  return fail(
      ErrorCode::kUnsupportedVersion,
      std::string(what) + " needs feature level " + level_text(needed) +
          ", but the cluster is at level " + level_text(image.feature_level),
      "Upgrade all nodes, and start or remove those that are offline. The feature level then rises automatically, or with --hold-upgrade, when you run andyx-cli cluster upgrade finish.");
}

Outcome RaiseFeatureLevelCommand::apply(Image& image, TimeUs time_us) const {
  if (level <= image.feature_level) return {};
  std::vector<SetProposal::Member> registered;
  for (const NodeRecord& node : image.nodes) registered.push_back({node.id, node.incarnation});
  if (nodes != registered) {
    return refused(ErrorCode::kNodeConflict,
                   "not every registered node has reported support for feature level " +
                       level_text(level) + " since it last started");
  }
  end_redriven_keys(image, level, time_us);
  image.feature_level = level;
  return {};
}

}  // namespace andyx::server
