// Checks that Kafka clients never see a topic id, or a leader epoch of a topic name, for a second
// time. The functions block, and need a cluster whose running nodes all have the current metadata.
// What they remember is bounded by the topics of a run.
#pragma once

#include <string>

#include "tests/sim/cluster/workload.h"

namespace andyx::simulation::kafka {

// The topic that is created again, after its deletion and after a restore.
inline constexpr const char* kRecreatedTopic = "recreated";

// Remembers the ids and the leader epochs of all present topics.
void remember_identities(World& world);
// Checks that a topic which was just created has a new id and higher epochs.
void check_new_identity(World& world, const std::string& topic);
// Checks that a restored cluster has higher epochs, and that it gives a new topic a new identity.
void check_restored_identities(World& world);

}  // namespace andyx::simulation::kafka
