#include "tests/sim/cluster/nodes/disaster.h"

#include <memory>
#include <span>
#include <string>
#include <vector>
#include "server/app/cluster_restore.h"
#include "server/backup/catalog.h"
#include "tests/sim/cluster/disk/objects.h"
#include "tests/sim/cluster/kafka/offset_checker.h"
#include "tests/sim/cluster/kafka/topic_identities.h"
#include "tests/sim/cluster/nodes/damaged_object.h"
#include "tests/sim/cluster/runtime/history.h"

namespace andyx::simulation {

bool lose_cluster(const Fault& fault) {
  fault.admin.back_up();
  kafka::remember_identities(fault.clients);
  for (Machine* member : fault.cluster.members()) member->cut_power();
  sleep(5 * kSecond);  // a group may still be replacing a member
  for (Process* client : fault.clients.processes()) client->kill();
  return true;
}

void check_restores(Cluster& cluster, World& world, server::Position first_version,
                    std::span<const std::unique_ptr<Workload>> workloads) {
  constexpr int kDrills = 3;
  Rng rng = random_stream("restores");
  std::vector<server::BackupName> backups = server::list_backups(*connect_to_objects()).value();
  count("backups.inconsistent",
        std::erase_if(backups, [](const auto& name) { return !name.consistent; }));
  count("backups.damaged", std::erase_if(backups, needs_damaged_object));
  count("backups.consistent", backups.size());
  while (server::load_backup(*connect_to_objects(), backups.front()).value().image->position <
         first_version)
    backups.erase(backups.begin());
  Machine& machine = *cluster.members().front();
  machine.config().join.clear();
  machine.config().drain_disks.clear();
  const auto print = [](const std::string& line) { note("{}", line); };
  for (int i = 0; i <= kDrills; ++i) {
    const bool is_last = i == kDrills;
    const server::BackupId backup = (is_last ? backups.back() : rng.pick(backups)).id.backup;
    milestone("restoring backup {}", backup);
    machine.disk().wipe();
    for (auto& [partition, known] : kafka::known_offsets()) known.committed = 0;
    const Status restored = server::restore_cluster({.data_dir = machine.disk().directory(),
                                                     .node_id = machine.id(),
                                                     .backup = backup,
                                                     .take_over = is_last},
                                                    machine.disk(), {print, print});
    if (!restored) violation("restore-failed", "{}", restored.error().message);
    machine.release();
    if (!eventually(30 * kSecond, [&] { return machine.node() != nullptr; }))
      violation("restore-failed", "the node does not start");
    for (const auto& workload : workloads) workload->check_restored(is_last);
    kafka::check_restored_identities(world);
    count("checked.restores");
    machine.kill();
  }
}

}  // namespace andyx::simulation
