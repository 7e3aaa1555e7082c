// Who owns a store, and which backups it has. Thread: any but a loop, because the calls block.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>
#include "server/core/backup/manifest.h"
#include "server/core/metadata/image.h"
#include "server/objects/object_store.h"

namespace andyx::server {

inline constexpr const char* kTakeOverRemedy =
    "If no other cluster uses the store, and you do not want to restore its backups, run andyx-cli backup create --take-over.";

// Returns the number of the last object in the folder of owners, or 0.
Result<std::uint64_t> latest_owner_number(ObjectStore& store);
Result<StoreOwner> read_owner(ObjectStore& store);
// Returns what is wrong with the latest owner's object, or an empty string.
Result<std::string> find_owner_damage(ObjectStore& store);
// Fails unless `owner/number` exists, names this cluster, and has no successor.
Status check_owner(ObjectStore& store, std::uint64_t number, const std::string& cluster);
// Makes the cluster the next owner, even if the former owner's object is damaged. Its backups get
// higher ids than the former owner can reach.
Result<StoreOwner> take_over(ObjectStore& store, const Uuid& cluster, BackupId last_known = 0);
// Does so only if the store has neither an owner nor backups.
Result<StoreOwner> claim_unused(ObjectStore& store, const Uuid& cluster);
// Returns true only if the same owner has taken both backups.
bool have_same_owner(BackupId first, BackupId second);
std::unexpected<Error> owned_by_other(const StoreOwner& owner);
std::unexpected<Error> owner_is_missing();

// Returns the backups whose keys are greater than `after`, the oldest first.
Result<std::vector<BackupName>> list_backups(ObjectStore& store, const std::string& after = {});
Result<BackupName> find_backup(const std::vector<BackupName>& backups, BackupId id);
std::optional<BackupName> newest_consistent(const std::vector<BackupName>& backups);

struct LoadedBackup {
  Manifest manifest;
  std::shared_ptr<const Image> image;
};
Result<LoadedBackup> load_backup(ObjectStore& store, const BackupName& name);

}  // namespace andyx::server
