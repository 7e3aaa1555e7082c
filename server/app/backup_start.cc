#include "server/app/backup_start.h"

#include <chrono>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include "protocol/base/try.h"
#include "server/backup/backups.h"
#include "server/backup/store_ownership.h"
#include "server/base/log.h"
#include "server/base/memory_limit.h"
#include "server/core/metadata/backup_records.h"

namespace andyx::server {
namespace {

std::string development_store(const Config& config) {
  std::error_code ignored;
  return std::filesystem::absolute(config.data_dir + "/objects", ignored).string();
}

// If the store does not respond now, OwnerGuard asks it again while the node runs.
Status reject_foreign_store(RemoteStorage& remote, const Uuid& cluster) {
  const net::Promise<Status> checked;
  remote.readers.submit(
      [&remote, cluster, checked] { checked.set(check_store_is_free(*remote.store, cluster)); });
  if (!checked.wait_for(std::chrono::seconds(3))) return {};
  Status status = checked.get();
  return status || status.error().code == ErrorCode::kWrongCluster ? status : Status();
}

}  // namespace

Status open_remote_storage(Node& node, NodeStorage& storage) {
  Config& config = node.config;
  const bool is_temporary = config.dev && config.object_store.url.empty();
  if (is_temporary) config.object_store.url = "file://" + development_store(config);
  if (config.object_store.url.empty()) return {};
  auto store = storage.open_objects(config.object_store);
  ANDYX_TRY(store);
  node.remote = std::make_shared<RemoteStorage>(std::move(*store), memory_limit_bytes(config));
  // A node that would found a cluster leaves its directory empty for the restore.
  std::error_code ignored;
  const bool is_empty = !std::filesystem::exists(config.data_dir, ignored) ||
                        std::filesystem::is_empty(config.data_dir, ignored);
  if (is_temporary || !is_empty || !config.join.empty() || !config.metadata_store.is_raft())
    return {};
  return reject_foreign_store(*node.remote, {});
}

Status start_backups(Node& node) {
  if (!node.remote && recorded_backup(*node.controller->image()))
    log::warn(
        "this cluster has used an object store, but this node has no --object-store; it takes no backups and cannot read tiered messages");
  if (!node.remote) return {};
  std::error_code ignored;  // the first backup reports it
  if (node.config.dev && node.config.object_store.url == "file://" + development_store(node.config))
    std::filesystem::create_directory(development_store(node.config), ignored);
  if (!recorded_backup(*node.controller->image()))
    ANDYX_TRY(reject_foreign_store(*node.remote, node.cluster_id));
  node.backups = std::make_shared<Backups>(node);
  return {};
}

}  // namespace andyx::server
