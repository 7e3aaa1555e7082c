#include "tests/sim/cluster/nodes/damaged_object.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>
#include "server/backup/catalog.h"
#include "server/backup/object_check.h"
#include "server/broker/source/stored_objects.h"
#include "server/core/metadata/backup_records.h"
#include "tests/sim/cluster/disk/objects.h"
#include "tests/sim/cluster/runtime/history.h"

namespace andyx::simulation {
namespace {

using KeysByKind = std::map<server::ObjectKind, std::vector<std::string>>;

KeysByKind keys_of_backup(const server::BackupName& name) {
  KeysByKind keys{{server::ObjectKind::kManifest, {name.key()}}};
  const auto store = connect_to_objects();
  const auto manifest = server::get_object<server::Manifest>(*store, name.key());
  if (!manifest) return keys;
  const Status walked =
      server::for_each_object(*store, *manifest, [&](const server::NeededObject& object) {
        keys[object.kind].push_back(object.key);
        return Status();
      });
  if (!walked) violation("damage-not-repaired", "{}", walked.error().message);
  return keys;
}

server::BackupName newest_stored_backup() {
  const auto backups = server::list_backups(*connect_to_objects()).value();
  return backups.empty() ? server::BackupName{} : backups.back();
}

}  // namespace

bool needs_damaged_object(const server::BackupName& name) {
  return std::ranges::any_of(keys_of_backup(name), [](const auto& entry) {
    return std::ranges::any_of(entry.second, is_object_damaged);
  });
}

bool damage_stored_object(const Fault& fault) {
  fault.admin.back_up();
  KeysByKind keys = keys_of_backup(newest_stored_backup());
  const std::uint64_t owner = server::read_owner(*connect_to_objects()).value().number;
  keys[server::ObjectKind::kOwner] = {fmt::format("{}{}", server::kOwnerFolder, owner)};
  // The workloads do not allow for lost messages, and a tiered chunk can be their only copy.
  const auto image = fault.cluster.image();
  for (const server::Topic& topic : image->topics_by_id) {
    if (server::may_have_remote_messages(topic)) keys.erase(server::ObjectKind::kChunk);
  }
  const std::string key = fault.rng.pick(
      std::next(keys.begin(), static_cast<std::ptrdiff_t>(fault.rng.below(keys.size())))->second);
  const auto damage = static_cast<ObjectDamage>(fault.rng.below(3));
  if (!damage_object(key, damage)) return false;
  milestone("damage {} in way {}", key, std::to_underlying(damage));
  count("damaged." + key.substr(0, key.find('/')));
  if (fault.rng.one_in(3)) {
    set_store_fault(static_cast<StoreFault>(fault.rng.between(1, 4)));
    fault.hold("the object store");
    set_store_fault(StoreFault::kNone);
  } else if (fault.rng.one_in(2)) {
    Machine& victim = fault.victim();
    victim.kill();
    fault.hold(victim.host());
    victim.release();
  }
  fault.cluster.disturb();
  // Nobody requests a backup, so the cluster must find the damage by itself.
  fault.cluster.await("damage-not-repaired", [&]() -> std::string {
    const server::BackupName newest = newest_stored_backup();
    if (needs_damaged_object(newest)) return "the newest backup needs " + key;
    if (!newest.consistent) return "the newest backup is not consistent";
    const auto current = server::read_owner(*connect_to_objects());
    return current && current->number >= owner ? "" : "the store has no owner";
  });
  return true;
}

}  // namespace andyx::simulation
