#include "server/app/metadata_recovery.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "protocol/base/count_text.h"
#include "server/app/applied_metadata.h"
#include "server/app/data_directory.h"
#include "server/app/held_metadata.h"
#include "server/app/kept_logs.h"
#include "server/app/metadata_group.h"
#include "server/app/stopped_node.h"
#include "server/broker/disks/disk_reports.h"
#include "server/core/replication/replication_record.h"
#include "server/metadata/image_backup.h"
#include "server/metadata/recovered_image.h"

namespace andyx::server {
namespace {

std::string others_of(const Image& image, NodeId self) {
  std::string text;
  for (const NodeRecord& node : image.nodes) {
    if (node.id == self || (node.roles & kMetadataRole) == 0) continue;
    text += (text.empty() ? "" : ", ") + std::to_string(node.id);
  }
  return text.empty() ? "none" : text;
}

// Partitions whose in-sync set this node is not in: it cannot say how far they are committed.
std::size_t not_in_sync(const Image& image, NodeId node) {
  std::size_t count = 0;
  for (const Topic& topic : image.topics) {
    count += static_cast<std::size_t>(
        std::ranges::count_if(topic.partitions(), [node](const PartitionRecord& partition) {
          return std::ranges::find(partition.in_sync, node) == partition.in_sync.end();
        }));
  }
  return count;
}

// Returns the partition's name, and what this node stores of it in --data-dir.
std::string describe_replica(const Topic& topic, const PartitionRecord& partition, NodeId self,
                             const storage::StorageShard& shard) {
  StoredPartition stored{topic.name.path(), partition.index};
  if (const auto state = shard.log_state(data_log(partition.partition_id))) {
    stored.start = state->start_offset;
    stored.end = state->end_offset;
  }
  return stored.name() + " (" +
         (holds(partition.replicas, self) ? stored.offsets() : "no replica") + ")";
}

// Lists the partitions for which this node is not in sync.
std::string list_not_in_sync(const Image& image, NodeId self, const storage::StorageShard& shard) {
  std::string text;
  for (const Topic& topic : image.topics) {
    for (const PartitionRecord& partition : topic.partitions()) {
      if (holds(partition.in_sync, self)) continue;
      text += (text.empty() ? ". Not in sync on this node: " : ", ") +
              describe_replica(topic, partition, self, shard);
    }
  }
  return text;
}

// What Raft's store has, where the backup may take its place.
struct Replaced {
  std::shared_ptr<const Image> image;  // null: nothing
  ControllerEpoch epoch = 0;
};
Result<Replaced> read_replaced(const RecoveryTarget& target, const StoppedNode& directory,
                               bool force) {
  const auto held = read_held(target, directory);
  auto image = held && *held ? image_of(**held) : Result<std::shared_ptr<const Image>>(nullptr);
  const Error* unread = !held ? &held.error() : !image ? &image.error() : nullptr;
  if (unread != nullptr && unread->code == ErrorCode::kBadArgument) return std::unexpected(*unread);
  if (unread != nullptr && !force) {
    return fail(ErrorCode::kNotEmpty, "the existing metadata cannot be read: " + unread->message,
                "Specify --force to replace it with the backup.");
  }
  if (unread != nullptr || !*image) return Replaced{};
  return Replaced{std::move(*image), (*held)->epoch};
}

// Lists the partitions that exist now and are not in the backup.
std::string list_not_in_backup(const Image& backup, const Replaced& there, NodeId self,
                               const storage::StorageShard& shard) {
  std::string text;
  if (there.image == nullptr || there.image->position <= backup.position) return text;
  for (const Topic& topic : there.image->topics) {
    for (const PartitionRecord& partition : topic.partitions()) {
      const PartitionRecord* const earlier = backup.find_partition(topic.id, partition.index);
      if (earlier != nullptr && earlier->partition_id == partition.partition_id) continue;
      text += (text.empty() ? ". The backup lacks these partitions, whose logs the nodes keep: "
                            : ", ") +
              describe_replica(topic, partition, self, shard);
    }
  }
  return text;
}

Status check_newer(const Image& backup, const Replaced& there, bool force,
                   const std::string& lacking) {
  if (there.image == nullptr || there.image->position <= backup.position || force) return {};
  return fail(ErrorCode::kNotEmpty,
              "the existing metadata (version " + std::to_string(there.image->position) +
                  ") is newer than the backup (version " + std::to_string(backup.position) +
                  "), so restoring would discard the changes in between" + lacking,
              "Use a newer backup, or specify --force to discard those changes.");
}

Status check_member(const RecoveryTarget& target, const StoppedNode& directory,
                    const Image& image) {
  const Uuid& cluster = directory.membership->cluster_id;
  if (cluster != image.cluster_id) {
    return fail(ErrorCode::kWrongCluster,
                target.data_dir + " belongs to cluster " + cluster.text() +
                    ", but the backup belongs to cluster " + image.cluster_id.text(),
                "Use a backup of this cluster, or restore into an empty data directory "
                "to create a new cluster.");
  }
  const auto node = image.find_node(target.node_id);
  if (node != nullptr && node->disk_id == directory.disk_id) return {};
  return fail(ErrorCode::kNodeConflict,
              "the backup does not contain node " + std::to_string(target.node_id) +
                  " with the disk id of " + target.data_dir + ", " + directory.disk_id.text(),
              "Specify the --node-id that this data directory was used with, and a "
              "backup taken after that node joined.");
}

Status begin(const RecoveryTarget& target, StoppedNode& directory, const Image& image,
             ControllerEpoch last_epoch) {
  const auto begun = begin_group(directory.own(target), directory.membership, image, last_epoch);
  if (!begun) return std::unexpected(begun.error());
  return directory.shard->close();
}

// What a forced recovery goes on with, and what is lost with it.
std::string text_of(const FoundMetadata& found, NodeId self) {
  const Image& image = *found.image;
  const std::string node = "node " + std::to_string(self);
  if (found.source == FoundMetadata::Source::kNone) {
    return node +
           " has no readable metadata: it starts without topics, and keeps the logs "
           "of its former topics until a backup is restored";
  }
  const std::string has = found.source == FoundMetadata::Source::kCopy
                              ? " has lost part of the metadata, and has a copy up to version "
                              : " has the metadata up to version ";
  return node + has + std::to_string(image.position) + " (" + counts_of(image) +
         "); later metadata changes are lost. Partitions without an in-sync replica on this "
         "node: " +
         std::to_string(not_in_sync(image, self)) + " of " + std::to_string(image.partition_count) +
         ". The node serves the remaining partitions alone until other replicas catch up";
}

}  // namespace

Result<std::string> restore_metadata(const RecoveryTarget& target, ByteSpan bytes, bool force) {
  const auto backup = read_backup(bytes);
  if (!backup)
    return fail(backup.error().code, "cannot use the backup: " + backup.error().message,
                backup.error().specific_remedy);
  const Image& image = *backup->image;
  auto directory = open_directory(target);
  if (!directory) return std::unexpected(directory.error());
  RecoveredGroup as{.group = next_group(image.group), .alone = {}, .survivor = 0};
  std::string where = "the metadata of cluster " + image.cluster_id.text();
  const auto there = read_replaced(target, *directory, force);
  // This very restore was given before, and interrupted when it was all but done.
  if (there && there->image && is_recovered_from(*there->image, image)) {
    if (auto confirmed = confirm_in_raft(*directory->shard); !confirmed)
      return std::unexpected(confirmed.error());
    if (auto closed = directory->shard->close(); !closed) return std::unexpected(closed.error());
    return "restored " + where + " at version " + std::to_string(image.position) + ": " +
           counts_of(image);
  }
  std::string lacking;
  if (directory->membership) {
    if (auto member = check_member(target, *directory, image); !member)
      return std::unexpected(member.error());
    if (!there) return std::unexpected(there.error());
    lacking = list_not_in_backup(image, *there, target.node_id, *directory->shard);
    if (auto newer = check_newer(image, *there, force, lacking); !newer)
      return std::unexpected(newer.error());
    as.group = next_group(std::max(image.group, directory->membership->group));
  } else {
    as.alone = {Uuid::random(), target.node_id, directory->disk_id};
    where += " as the new cluster " + as.alone->cluster_id.text();
  }
  const auto recovered = recover_on(*directory->shard, image, as);
  if (auto begun = begin(target, *directory, *recovered, there ? there->epoch : 0); !begun)
    return std::unexpected(begun.error());
  return "restored " + where + " at version " + std::to_string(image.position) + ": " +
         counts_of(image) + (as.alone ? "; its partitions are empty" : "") + lacking;
}

Result<std::string> force_recover_metadata(const RecoveryTarget& target, bool accept_data_loss,
                                           NodeStorage& disk) {
  if (auto checked = check_is_data_directory(target.data_dir); !checked)
    return std::unexpected(checked.error());
  auto directory = open_directory(target, disk);
  if (!directory) return std::unexpected(directory.error());
  const auto in_raft = is_in_raft(*directory->shard);
  if (!in_raft) return std::unexpected(in_raft.error());
  if (!directory->membership || (!*in_raft && !has_store(target.data_dir))) {
    return fail(
        ErrorCode::kBadArgument,
        target.data_dir + " contains no metadata: it is not the data directory of a metadata voter",
        "Run the command on a node that has the metadata role and uses Raft.");
  }
  const auto held = read_held(target, *directory);
  // One that cannot be read any more is as one that is gone; one of another node is neither.
  if (!held && !is_loss(held.error())) return std::unexpected(held.error());
  if (held && !*held && !*in_raft) {
    return fail(ErrorCode::kBadArgument,
                target.data_dir + " contains no metadata yet, so there is nothing to recover",
                "Run the command on another metadata node, or restore a backup.");
  }
  const auto found = find_metadata(*directory->shard, directory->membership->cluster_id,
                                   held ? *held : std::nullopt);
  if (!found) return std::unexpected(found.error());
  const std::string loss = text_of(*found, target.node_id) + ". All other metadata nodes (" +
                           others_of(*found->image, target.node_id) +
                           ") must be stopped or permanently lost; if one of them is started while "
                           "this node is running, it rejoins as a new member" +
                           list_not_in_sync(*found->image, target.node_id, *directory->shard);
  if (!accept_data_loss)
    return fail(ErrorCode::kDataLoss, loss + ". The metadata was not changed",
                "To proceed, run the command again with --accept-data-loss.");
  const auto recovered = recover_on(
      *directory->shard, *found->image,
      {.group = next_group(directory->membership->group), .alone = {}, .survivor = target.node_id});
  if (auto begun = begin(target, *directory, *recovered, found->epoch); !begun)
    return std::unexpected(begun.error());
  return "node " + std::to_string(target.node_id) + " is now the only voter: " + loss;
}

Result<std::string> rejoin_metadata(const RecoveryTarget& target, NodeStorage& disk) {
  if (auto checked = check_is_data_directory(target.data_dir); !checked)
    return std::unexpected(checked.error());
  auto directory = open_directory(target, disk);
  if (!directory) return std::unexpected(directory.error());
  const auto mark = read_applied_mark(*directory->shard);
  if (!directory->membership || (mark && *mark && (*mark)->other_peers == 0)) {
    return fail(ErrorCode::kBadArgument,
                "node " + std::to_string(target.node_id) +
                    " is the only metadata node, so there is no other node to fetch the "
                    "metadata from",
                "Use andyx-server metadata restore or andyx-server metadata "
                "force-recover instead.");
  }
  if (auto asked = ask_for_new_peer(*directory->shard); !asked)
    return std::unexpected(asked.error());
  // A whole directory may have been put back: then its messages are as old as its metadata.
  if (auto noted = ends_stay_proved(*directory->shard, false); !noted)
    return std::unexpected(noted.error());
  if (auto closed = directory->shard->close(); !closed) return std::unexpected(closed.error());
  return "at its next start, the node fetches the metadata from the other nodes "
         "and then votes again; it keeps its messages and fetches any that are "
         "missing";
}

Result<std::string> free_kept_logs(const RecoveryTarget& target) {
  if (auto checked = check_is_data_directory(target.data_dir); !checked)
    return std::unexpected(checked.error());
  auto directory = open_directory(target);
  if (!directory) return std::unexpected(directory.error());
  const auto kept = read_kept_logs(*directory->shard);
  if (!kept) return std::unexpected(kept.error());
  const std::string listed = describe_kept_logs(*directory->shard, *kept);
  const auto logs = give_up_kept_logs(*directory->shard);
  if (!logs) return std::unexpected(logs.error());
  if (auto closed = directory->shard->close(); !closed) return std::unexpected(closed.error());
  return "the next start will free the disk space of " + count_text(*logs, "log") +
         (listed.empty() ? "" : ": " + listed);
}

}  // namespace andyx::server
