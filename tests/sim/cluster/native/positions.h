// Clients that move a position in a topic with one partition, one step at a time. After a
// confirmation they wait until the partition commits again, and only then check the position. A
// step that was confirmed below min-in-sync is thus checked after the failover that would undo it,
// and no later step hides the loss.
#pragma once

#include "tests/sim/cluster/native/topic.h"

namespace andyx::simulation::native {

// Moves the start of the log.
void start_purging(Topic& topic, ClientGroup& clients);
// Creates a subscription, and moves it with resets and acknowledgements.
void start_seeking(Topic& topic, client::Admin& admin, ClientGroup& clients);

}  // namespace andyx::simulation::native
