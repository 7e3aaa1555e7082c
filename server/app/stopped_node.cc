#include "server/app/stopped_node.h"

#include <filesystem>
#include <utility>

#include "protocol/base/try.h"
#include "server/app/data_directory.h"
#include "server/app/held_metadata.h"
#include "storage/files/twin_place.h"

namespace andyx::server {

Status check_is_data_directory(const std::string& path) {
  std::error_code error;
  if (std::filesystem::exists(path + "/FORMAT", error)) return {};
  return fail(ErrorCode::kBadArgument, path + " is not an Andy X data directory",
              "Specify the directory that the node was run with as --data-dir.");
}

Result<StoppedNode> open_directory(const RecoveryTarget& target, NodeStorage& disk,
                                   storage::ShardOptions options) {
  StoppedNode directory;
  directory.disk = &disk;
  storage::RecoveryReport report;
  options.directory = target.data_dir;
  auto shard = disk.open_shard(options, &report);
  if (!shard) return std::unexpected(shard.error());
  directory.shard = std::move(*shard);
  if (is_new_directory(*directory.shard))
    ANDYX_TRY(restore_identity(*directory.shard, target.data_dir, report.was_salvaged));
  auto disk_id = disk_id_of(*directory.shard);
  if (!disk_id) return std::unexpected(disk_id.error());
  directory.disk_id = *disk_id;
  auto membership = read_membership(*directory.shard);
  if (!membership) return std::unexpected(membership.error());
  directory.membership = *membership;
  if (!directory.membership) return directory;
  if (auto placed = put_store_in_place(target.data_dir, *directory.membership); !placed)
    return std::unexpected(placed.error());
  return directory;
}

Result<std::optional<MetadataLogContent>> read_held(const RecoveryTarget& target,
                                                    const StoppedNode& directory) {
  std::error_code error;
  const std::string path = store_path(target.data_dir);
  const bool there = std::filesystem::exists(path, error) ||
                     std::filesystem::exists(files::copy_path(path), error);
  if (!directory.membership || !there) return std::nullopt;
  const auto store = directory.disk->open_raft_store(
      {.path = path,
       .identity = store_identity(*directory.membership, target.node_id, directory.disk_id)});
  if (!store) return std::unexpected(store.error());
  return content_of(**store);
}

}  // namespace andyx::server
