#include "server/app/metadata_group.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "protocol/base/count_text.h"
#include "protocol/net/loop.h"
#include "raft/host/bootstrap.h"
#include "server/app/applied_metadata.h"
#include "server/app/held_metadata.h"
#include "server/broker/disks/disk_set.h"
#include "server/broker/disks/storage_format.h"
#include "server/broker/loop/log_ids.h"
#include "server/core/metadata/cluster_scope.h"
#include "server/core/metadata/content_hash.h"
#include "server/core/metadata/metadata_peer.h"
#include "server/metadata/snapshot.h"

namespace andyx::server {
namespace {

// Above every epoch that the group before may have given.
constexpr ControllerEpoch kLostControllerEpochs = ControllerEpoch{1} << 32;

// A recovery skips up to this many additional ids, depending on its time. It is then unlikely to
// reuse the ids of a recovery that only other nodes have seen. The ids suffice for about 1,000
// recoveries.
constexpr std::uint32_t kRecoveryIdSpread = 2 * kLostIds;

PartitionId first_id_above_logs(const storage::StorageShard& shard) {
  PartitionId id = 1;
  for (const storage::LogId log : shard.logs()) id = std::max(id, log / 2 + 1);
  if (const auto routes = read_routes(shard); routes && !routes->empty())
    id = std::max(id, routes->rbegin()->first + 1);
  return id;
}

std::shared_ptr<const Image> without_topics(const storage::StorageShard& shard,
                                            const Uuid& cluster_id) {
  auto image = std::make_shared<Image>();
  image->cluster_id = cluster_id;
  image->feature_level = kOldestServedLevel;  // The other nodes may run the previous release.
  image->next_partition_id = first_id_above_logs(shard);
  return image;
}

}  // namespace

Result<FoundMetadata> find_metadata(const storage::StorageShard& shard, const Uuid& cluster_id,
                                    const std::optional<MetadataLogContent>& held) {
  FoundMetadata found;
  if (held) {
    auto image = image_of(*held);
    if (!image) return std::unexpected(image.error());
    found = {std::move(*image), held->epoch, FoundMetadata::Source::kRaft};
  }
  const auto copy = read_applied_image(shard);
  if (copy && *copy && (*copy)->cluster_id == cluster_id &&
      (!found.image || std::tuple((*copy)->group, (*copy)->position) >
                           std::tuple(found.image->group, found.image->position))) {
    found.image = *copy;
    found.source = FoundMetadata::Source::kCopy;
  }
  if (!found.image) found = {without_topics(shard, cluster_id), 0, FoundMetadata::Source::kNone};
  return found;
}

std::uint64_t next_group(std::uint64_t last) {
  return std::max(static_cast<std::uint64_t>(net::wall_time_us()), last + 1);
}

// Unreadable records are ignored, because they must not prevent a recovery.
std::shared_ptr<const Image> recover_on(const storage::StorageShard& shard, const Image& from,
                                        RecoveredGroup as) {
  if (const auto mark = read_applied_mark(shard); mark && *mark && (*mark)->group != from.group)
    as.skipped_positions = std::max((*mark)->position, from.position) - from.position;
  PartitionId unused = std::max(from.next_partition_id, first_id_above_logs(shard));
  if (const auto applied = read_applied_image(shard); applied && *applied)
    unused = std::max(unused, (*applied)->next_partition_id);
  const auto spread = ContentHash().number(as.group).finish() % kRecoveryIdSpread;
  as.skipped_ids = unused - from.next_partition_id + static_cast<std::uint32_t>(spread);
  return recovered_image(from, as);
}

Result<Membership> begin_group(const OwnDirectory& own, const std::optional<Membership>& before,
                               const Image& image, ControllerEpoch last_epoch) {
  const Membership membership{image.cluster_id, false, image.group, before ? before->peer_life : 0};
  own.shard.upgrade_format(storage_format_of(image.feature_level));
  if (auto cleared = remove_unfinished_stores(own.data_dir); !cleared)
    return std::unexpected(cleared.error());
  {
    auto store = own.disk.without_reserve().open_raft_store(
        {.path = store_path(own.data_dir, membership),
         .identity = store_identity(membership, own.node, own.disk_id)});
    if (!store) return std::unexpected(store.error());
    MetadataLogContent content{
        // The last one may not be known: the group's number, a time, is above it, too.
        .epoch = std::max<ControllerEpoch>(last_epoch + kLostControllerEpochs, image.group),
        .controller = 0,
        .snapshot =
            SharedImageSnapshot{image.position, SharedBytes::copy_of(encode_snapshot(image))},
        .start = image.position,
        .entries = {}};
    const raft::PeerId self = peer_of(own.node, membership.peer_life);
    auto begun =
        raft::bootstrap(**store, self, {self}, [&content] { return encode_log_content(content); });
    if (!begun) return std::unexpected(begun.error());
  }
  if (auto written = write_membership(own.shard, membership); !written)
    return std::unexpected(written.error());
  if (auto placed = put_store_in_place(own.data_dir, membership); !placed)
    return std::unexpected(placed.error());
  if (auto confirmed = confirm_in_raft(own.shard); !confirmed)
    return std::unexpected(confirmed.error());
  return membership;
}

std::string counts_of(const Image& image) {
  const std::string users =
      image.identities.empty()
          ? ""
          : count_text(image.identities.size(), "user or token", "users and tokens") +
                " (as of that version), ";
  return users + count_text(image.topics.size(), "topic") + ", " +
         count_text(image.subscription_count, "subscription") + " and " +
         count_text(image.scopes.size() - (image.scopes.find(cluster_scope()) ? 1 : 0), "scope") +
         " (tenants, products and components)";
}

}  // namespace andyx::server
