// The proof that a node's disks are not outdated. A stop writes a row with its incarnation to every
// disk, after everything else. A snapshot from before that stop lacks the row, or has that of an
// earlier start. Versions before 0.7.0 leave the row alone, which makes it invalid.
//
// Thread: the one that starts and stops the server, while no loop runs.
#pragma once

#include "server/broker/loop/node.h"

namespace andyx::server {

// Returns whether every disk has the row of the start before this one. Blocks.
bool has_stopped_cleanly(const Node& node);

// Submits the rows, which closing the disks makes durable. Call it only if no replica can be
// outdated. A disk without its row only makes the next start more cautious.
void record_clean_stop(Node& node);

}  // namespace andyx::server
