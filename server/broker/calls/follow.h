// What the other nodes know of the metadata, and whether they can follow them. On the loop `here`.
#pragma once

#include <vector>

#include "protocol/net/loop.h"
#include "server/broker/calls/ask.h"
#include "server/core/metadata/command.h"
#include "server/runtime/done.h"

namespace andyx::server {

// Asks every other node to confirm within a second that it knows the metadata up to `version`.
void confirm_metadata(CoreLoop& here, Position version, EachDone<void> done);

// For a change that was made: `done` on `here` when it is known wherever its client asks next, on
// every loop of every node; or after half a second, for a node that hangs. Control loop or `here`.
void when_all_know(CoreLoop& here, net::Task done);
// Its outcome, told then; at once when it was refused.
StatusDone when_all_know(CoreLoop& here, StatusDone done);

// Proposes a change that has no result. `done` is called on `here` when all nodes know the change,
// or on the control loop if the controller rejects it.
void propose(CoreLoop& here, Wish wish, StatusDone done);

// Proposes many changes, a few at a time, so that they do not delay a failover. Each has its own
// `done`, which is called on `here` when all nodes know all of them.
struct Proposed {
  Wish wish;
  StatusDone done;
};
void propose_all(CoreLoop& here, std::vector<Proposed> changes);

}  // namespace andyx::server
