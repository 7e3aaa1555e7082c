#include "server/backup/store_ownership.h"

#include <fmt/format.h>
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <ranges>
#include <string>
#include "protocol/base/try.h"
#include "server/backup/catalog.h"
#include "server/backup/opened_backup.h"
#include "server/base/log.h"
#include "server/broker/loop/node.h"
#include "server/broker/source/remote_storage.h"
#include "server/broker/source/stored_objects.h"
#include "server/core/metadata/backup_records.h"
#include "server/core/metadata/setting_keys.h"

namespace andyx::server {
namespace {

struct LatestOwner {
  std::uint64_t number = 0;          // of the last object in the folder
  std::optional<StoreOwner> intact;  // its contents
};

Result<LatestOwner> find_latest_owner(ObjectStore& store) {
  const auto number = latest_owner_number(store);
  ANDYX_TRY(number);
  LatestOwner latest{*number, {}};
  if (latest.number == 0) return latest;
  const auto bytes = store.get(fmt::format("{}{}", kOwnerFolder, latest.number), std::nullopt);
  ANDYX_TRY(bytes);
  if (!*bytes) return latest;
  if (auto owner = decode_object<StoreOwner>((*bytes)->span())) latest.intact = std::move(*owner);
  return latest;
}

// Returns the id of the newest backup if this cluster has taken it, and otherwise 0. A fork has the
// same records as its original, but another cluster id, which only an intact image can tell.
Result<BackupId> newest_own_backup(ObjectStore& store, const Image& image, bool was_owner) {
  const RecordedBackup last = recorded_backup(image).value_or(RecordedBackup{});
  const auto backups = list_backups(store);
  ANDYX_TRY(backups);
  if (backups->empty() || last.is_drill()) return 0;
  const ObjectId newest = backups->back().id;
  if (newest.backup > last.backup || (newest.backup == last.backup && newest.nonce != last.nonce))
    return 0;
  if (was_owner) return newest.backup;
  const auto opened = open_backup(store, *backups, backups->back());
  ANDYX_TRY(opened);
  return opened->value && opened->value->image->cluster_id == image.cluster_id ? newest.backup : 0;
}

}  // namespace

Status check_store_is_free(ObjectStore& store, const Uuid& cluster) {
  // In this order, the first backup of this cluster cannot be seen without its owner.
  const auto backups = store.list(kManifestFolder, {});
  ANDYX_TRY(backups);
  const auto owner = find_latest_owner(store);
  ANDYX_TRY(owner);
  const auto is_backup = [](const ListedObject& object) {
    return BackupName::parse(object.key).has_value();
  };
  if (owner->intact ? owner->intact->cluster == cluster.text()
                    : std::ranges::none_of(*backups, is_backup))
    return {};
  return fail(
      ErrorCode::kWrongCluster,
      "--object-store has the backups of another cluster" +
          (owner->intact ? ", " + owner->intact->cluster : ""),
      "If that cluster is lost, run andyx-server backup restore with an empty data directory. Otherwise, specify another directory or prefix.");
}

Result<StoreOwner> read_or_repair_owner(ObjectStore& store, const Image& image, bool was_owner) {
  const auto latest = find_latest_owner(store);
  ANDYX_TRY(latest);
  const std::string cluster = image.cluster_id.text();
  const BackupId recorded = recorded_backup(image).value_or(RecordedBackup{}).backup;
  if (latest->intact &&
      (latest->intact->cluster == cluster || latest->intact->first_backup > recorded))
    return *latest->intact;
  const auto newest = newest_own_backup(store, image, was_owner);
  ANDYX_TRY(newest);
  if (*newest == 0 || (latest->intact && latest->intact->first_backup > *newest)) {
    if (latest->intact || latest->number == 0) return latest->intact.value_or(StoreOwner{});
    return unusable_object(fmt::format("{}{}", kOwnerFolder, latest->number), "it is corrupt");
  }
  // The write is conditional, so a cluster that takes the store over at this moment wins or loses.
  StoreOwner owner{latest->number + 1, cluster, *newest};
  const std::string key = fmt::format("{}{}", kOwnerFolder, owner.number);
  ANDYX_TRY(store.put_if_absent(key, encode_object(owner)));
  ANDYX_TRY(check_owner(store, owner.number, cluster));
  log::error("this cluster's object in owner/ was damaged, and has been replaced",
             {{"object", key}});
  return owner;
}

bool OwnerGuard::is_due() const {
  if (recorded_backup(*node_.controller->image())) return reason_.has_value();
  return net::steady_now() >= next_check_;
}

void OwnerGuard::check() {
  const auto has_backup = [this] {
    return recorded_backup(*node_.controller->image()).has_value();
  };
  const Status status =
      has_backup() ? Status() : check_store_is_free(*node_.remote->store, node_.cluster_id);
  const bool is_known = status || status.error().code == ErrorCode::kWrongCluster;
  next_check_ = net::steady_now() + std::chrono::seconds(is_known ? 30 : 1);
  if (status || has_backup()) return release();
  if (!is_known) return;
  reason_ = Error{
      .code = ErrorCode::kWrongCluster,
      .message = "this cluster accepts no writes, because it has never taken a backup and " +
                 status.error().message,
      .specific_remedy =
          "If that cluster is lost, export any new messages with andyx-cli read, stop all nodes, empty their data directories, and run andyx-server backup restore. Otherwise, restart the nodes with another directory or prefix."};
  log::error("writes have stopped", {{"message", reason_->message}, {"remedy", reason_->remedy()}});
  node_.hold.hold(*reason_);
}

void OwnerGuard::release() {
  const auto own = std::exchange(reason_, std::nullopt), held = node_.hold.reason();
  if (!own || !held || held->message != own->message) return;
  log::info("the object store no longer has another owner, so writes continue");
  node_.hold.release();
}

}  // namespace andyx::server
