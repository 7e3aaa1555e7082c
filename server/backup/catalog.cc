#include "server/backup/catalog.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>
#include "protocol/base/try.h"
#include "protocol/net/loop.h"
#include "server/backup/downloads.h"
#include "server/broker/source/stored_objects.h"
#include "server/core/metadata/setting_keys.h"
#include "server/metadata/image_backup.h"

namespace andyx::server {
namespace {

constexpr BackupId kOwnerIdStep = 1'000'000;

std::string owner_key(std::uint64_t number) { return fmt::format("{}{}", kOwnerFolder, number); }

Result<StoreOwner> write_owner(ObjectStore& store, const StoreOwner& owner) {
  const std::string key = owner_key(owner.number);
  ANDYX_TRY(store.put_if_absent(key, encode_object(owner)));
  ANDYX_TRY(check_owner(store, owner.number, owner.cluster));
  const auto repeated = store.put_if_absent(key, encode_object(owner));
  ANDYX_TRY(repeated);
  if (!*repeated) return owner;
  ANDYX_TRY(store.remove(key));
  return fail(ErrorCode::kObjectStoreUnavailable,
              "the object store ignores If-None-Match, so two clusters could both own it",
              "Use a store that supports conditional writes.");
}

}  // namespace

Result<std::uint64_t> latest_owner_number(ObjectStore& store) {
  std::uint64_t latest = 0;
  ANDYX_TRY(list_all(store, kOwnerFolder, {}, [&](const ListedObject& object) {
    latest = std::max(latest, number_of(object.key.substr(object.key.find('/') + 1)));
  }));
  return latest;
}

std::unexpected<Error> owned_by_other(const StoreOwner& owner) {
  return fail(ErrorCode::kReadOnly,
              "the object store belongs to cluster " + owner.cluster +
                  ", so this cluster takes no backups and moves no messages there",
              kTakeOverRemedy);
}

std::unexpected<Error> owner_is_missing() {
  return fail(
      ErrorCode::kObjectStoreUnavailable, "the object store lacks this cluster's object in owner/",
      "Check that every node has the same --object-store, and that a directory is mounted and shared. If the store is lost, purge the messages that were only there, and run andyx-cli backup create --take-over.");
}

Result<StoreOwner> read_owner(ObjectStore& store) {
  const auto latest = latest_owner_number(store);
  ANDYX_TRY(latest);
  return *latest == 0 ? StoreOwner{} : get_object<StoreOwner>(store, owner_key(*latest));
}

Result<std::string> find_owner_damage(ObjectStore& store) {
  const auto latest = latest_owner_number(store);
  ANDYX_TRY(latest);
  const auto owner = read_stored<StoreOwner>(store, owner_key(std::max<std::uint64_t>(*latest, 1)));
  ANDYX_TRY(owner);
  return owner->damage;
}

bool have_same_owner(BackupId first, BackupId second) {
  return first / kOwnerIdStep == second / kOwnerIdStep;
}

Status check_owner(ObjectStore& store, std::uint64_t number, const std::string& cluster) {
  for (const std::uint64_t tried : {number + 1, number}) {
    const auto bytes = store.get(owner_key(tried), std::nullopt);
    ANDYX_TRY(bytes);
    if (!*bytes) continue;
    const auto owner = decode_object<StoreOwner>((*bytes)->span());
    if (!owner) return unusable_object(owner_key(tried), owner.error().message);
    if (tried != number || owner->cluster != cluster) return owned_by_other(*owner);
    return {};
  }
  return owner_is_missing();
}

Result<StoreOwner> take_over(ObjectStore& store, const Uuid& cluster, BackupId last_known) {
  const auto number = latest_owner_number(store);
  ANDYX_TRY(number);
  const auto former = read_stored<StoreOwner>(store, owner_key(*number));
  ANDYX_TRY(former);
  const auto backups = list_backups(store);
  ANDYX_TRY(backups);
  BackupId last = std::max(last_known, backups->empty() ? 0 : backups->back().id.backup);
  if (former->value)
    last = std::max(last, former->value->first_backup);
  else if (*number != 0)
    last += 2 * kOwnerIdStep;  // it may not have written its first backup yet
  const BackupId first = (last + kOwnerIdStep * 3 / 2) / kOwnerIdStep * kOwnerIdStep;
  return write_owner(store, {*number + 1, cluster.text(), first, net::wall_time_us()});
}

Result<StoreOwner> claim_unused(ObjectStore& store, const Uuid& cluster) {
  const auto backups = list_backups(store);
  ANDYX_TRY(backups);
  if (!backups->empty()) return owner_is_missing();
  return write_owner(store, {1, cluster.text()});
}

Result<std::vector<BackupName>> list_backups(ObjectStore& store, const std::string& after) {
  std::vector<BackupName> backups;
  ANDYX_TRY(list_all(store, kManifestFolder, after, [&](const ListedObject& object) {
    if (const auto name = BackupName::parse(object.key)) backups.push_back(*name);
  }));
  return backups;
}

Result<BackupName> find_backup(const std::vector<BackupName>& backups, BackupId id) {
  for (const BackupName& name : backups) {
    if (name.id.backup == id) return name;
  }
  return fail(ErrorCode::kBadArgument, fmt::format("the object store has no backup {}", id),
              "Specify an id that the command backup list prints.");
}

std::optional<BackupName> newest_consistent(const std::vector<BackupName>& backups) {
  const auto found =
      std::ranges::find(backups.rbegin(), backups.rend(), true, &BackupName::consistent);
  return found == backups.rend() ? std::nullopt : std::optional(*found);
}

Result<LoadedBackup> load_backup(ObjectStore& store, const BackupName& name) {
  auto manifest = get_object<Manifest>(store, name.key());
  ANDYX_TRY(manifest);
  const std::string key = object_key(kImageFolder, manifest->image);
  const auto bytes = get_existing(store, key);
  ANDYX_TRY(bytes);
  const auto metadata = read_backup(bytes->span());
  if (!metadata) return unusable_object(key, metadata.error().message);
  return LoadedBackup{std::move(*manifest), metadata->image};
}

}  // namespace andyx::server
