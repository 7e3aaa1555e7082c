// Passes an operator's command for the disks of a node to that node (broker/disks/disk_commands.h).
//
// The operations are called on the session's loop, where `done` is called too.
#pragma once

#include "server/api/admission.h"
#include "server/broker/calls/call_type.h"
#include "server/broker/disks/disk_commands.h"

namespace andyx::server {

extern const CallType<DiskRequest, DiskOutcome> kDiskCall;

void run_disk_command(Admitted<Action::kDiskCommand> admitted, NodeId node, DiskRequest request,
                      Done<DiskOutcome> done);

}  // namespace andyx::server
