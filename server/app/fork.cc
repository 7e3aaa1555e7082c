#include "server/app/fork.h"

#include <utility>
#include <vector>

#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "server/app/applied_metadata.h"
#include "server/app/held_metadata.h"
#include "server/app/metadata_group.h"
#include "server/app/stopped_node.h"
#include "server/base/log.h"
#include "server/core/metadata/apply_partitions.h"
#include "server/core/metadata/lineage.h"
#include "server/core/metadata/removed_nodes.h"
#include "server/core/replication/record_rules.h"
#include "server/metadata/recovered_image.h"
#include "server/metadata/snapshot.h"
#include "server/runtime/durable_rows.h"

namespace andyx::server {
namespace {

constexpr const char* kForkKey = "fork";

// A node leaves its in-sync sets when it stops, but no better replica will join a single copy.
void continue_alone(Image& image, NodeId self) {
  const auto nodes = image.nodes;
  for (const NodeRecord& node : nodes) {
    if (node.id != self) NodeLostCommand{node.id, node.incarnation}.apply(image, 0);
  }
  change_partitions(image, self, [self](const Topic&, ReplicationRecord& record) {
    record.find(self)->alive = true;
    if (record.main != self) static_cast<void>(force_main(record, self));
    record.min_in_sync = 1;
    record.eligible.clear();
  });
}

// The recorded addresses of the other nodes are those of the original cluster.
Image forked_image(const storage::StorageShard& shard, const Image& origin, const Uuid& cluster_id,
                   NodeId self, bool alone) {
  Image image = *recover_on(shard, origin,
                            {.group = next_group(origin.group), .alone = {}, .survivor = self});
  image.cluster_id = cluster_id;
  image.relocations.clear();
  for (const NodeRecord& node : origin.nodes) {
    if (node.id != self) leave_behind(image, {node.id, node.incarnation});
  }
  if (alone) continue_alone(image, self);
  return image;
}

}  // namespace

Status check_node_id(const RecoveryTarget& target, const Image& image, const Uuid& disk_id) {
  const auto owner = other_owner_of_disk(image, target.node_id, disk_id);
  if (!owner) return {};
  return fail(ErrorCode::kBadArgument,
              target.data_dir + " belongs to node " + std::to_string(*owner) + ", not to node " +
                  std::to_string(target.node_id),
              "Specify --node-id " + std::to_string(*owner) + ".");
}

Result<std::string> fork_directory(const RecoveryTarget& target) {
  if (auto checked = check_is_data_directory(target.data_dir); !checked)
    return std::unexpected(checked.error());
  auto directory = open_directory(target);
  if (!directory) return std::unexpected(directory.error());
  const auto no_metadata = [&target] {
    return fail(ErrorCode::kBadArgument, target.data_dir + " contains no metadata to fork",
                "Specify a copy of the data directory of a node that has served in a cluster.");
  };
  if (!directory->membership) return no_metadata();
  const Uuid origin = directory->membership->cluster_id;
  if (const auto kept = read_applied_image(*directory->shard); kept && *kept) {
    if (auto own = check_node_id(target, **kept, directory->disk_id); !own)
      return std::unexpected(own.error());
  }
  const auto held = read_held(target, *directory);
  if (!held && !is_loss(held.error())) return std::unexpected(held.error());
  const auto found = find_metadata(*directory->shard, origin, held ? *held : std::nullopt);
  if (!found) return std::unexpected(found.error());
  if (found->source == FoundMetadata::Source::kNone) return no_metadata();
  const Image& image = *found->image;
  // The nodes that are left behind would keep the level from rising.
  Image marked = image;
  ANDYX_TRY(RaiseFeatureLevelCommand::for_all_nodes(image, kSupportedFeatureLevel)
                .apply(marked, net::wall_time_us())
                .status);
  const EntryBytes bytes = encode_snapshot(marked);
  Status done = put_durably(*directory->shard, kForkKey, std::string(bytes.begin(), bytes.end()));
  if (done) done = directory->shard->close();
  if (!done) return std::unexpected(done.error());
  return target.data_dir + " no longer belongs to cluster " + origin.text() + ". It has " +
         counts_of(image) +
         ". Run this command on each of the other copies, then start all of them with the same "
         "--join list of their new addresses. Start a single copy without --join.";
}

Result<std::shared_ptr<const Image>> read_fork(storage::StorageShard& shard) {
  const auto stored = shard.get(storage::Table::kMeta, kForkKey);
  if (!stored) return std::unexpected(stored.error());
  if (!*stored) return nullptr;
  auto origin = decode_snapshot(std::vector<std::uint8_t>((*stored)->begin(), (*stored)->end()));
  if (!origin) return origin;
  const auto membership = read_membership(shard);
  if (!membership) return std::unexpected(membership.error());
  // An earlier start may have ended just before it removed the mark.
  return *membership && (*membership)->cluster_id == (*origin)->cluster_id ? *origin : nullptr;
}

Status complete_fork(const Config& config, NodeSpec node, storage::StorageShard& shard,
                     NodeStorage& disk, const JoinCluster& join) {
  const auto origin = read_fork(shard);
  if (!origin) return std::unexpected(origin.error());
  if (!*origin) return {};
  const bool has_peer = (config.roles & kMetadataRole) != 0;
  if (!config.metadata_store.is_raft() || (!has_peer && config.join.empty())) {
    return fail(ErrorCode::kBadArgument,
                config.data_dir + " has been forked, and a fork keeps its metadata in Raft",
                "Start it without --metadata-store, and with the metadata role or --join. You can "
                "move the metadata to a database later with andyx-server metadata copy.");
  }
  if (has_known_other_nodes(config.data_dir)) {
    if (auto forgotten = write_known_nodes(config.data_dir, {}); !forgotten) return forgotten;
  }
  node.new_peer = true;
  node.starts.clear();  // copies that were taken at different times are all accepted
  if (has_peer) node.peer_port = config.peer_address().port;
  const auto joined = config.join.empty()
                          ? Joined{.cluster_id = Uuid::random(), .others = {}, .founder = true}
                          : join(config, node);
  if (!joined) return std::unexpected(joined.error());
  const Membership membership{joined->cluster_id, false, joined->metadata_group, joined->peer_life};
  if (joined->founder) {
    const auto before = read_membership(shard);
    if (!before) return std::unexpected(before.error());
    const auto begun = begin_group(
        {config.data_dir, node.node_id, node.disk_id, shard, disk}, *before,
        forked_image(shard, **origin, joined->cluster_id, node.node_id, config.join.empty()), 0);
    if (!begun) return std::unexpected(begun.error());
  } else if (auto taken = has_peer ? take_empty_store(config, node, membership, shard, disk)
                                   : write_membership(shard, membership);
             !taken) {
    return taken;
  }
  log::info("this copy now belongs to a new cluster",
            {{"cluster", joined->cluster_id.text()}, {"fork_of", (*origin)->cluster_id.text()}});
  return remove_durably(shard, kForkKey);
}

}  // namespace andyx::server
