// The fault that damages an object of the store, and checks that the cluster repairs it.
#pragma once

#include "server/core/backup/manifest.h"
#include "tests/sim/cluster/nodes/faults.h"

namespace andyx::simulation {

bool damage_stored_object(const Fault& fault);

// Returns whether a backup needs an object that is still damaged.
bool needs_damaged_object(const server::BackupName& name);

}  // namespace andyx::simulation
