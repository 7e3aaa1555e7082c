// Passes an operator's command for the disks of a node to that node (broker/disks/disk_commands.h).
//
// The operations are called on the session's loop, where `done` is called too.
#pragma once

#include <cstdint>

#include "server/api/admission.h"
#include "server/broker/disks/disk_commands.h"

namespace andyx::server {

// In HelloReply::abilities: the node responds to DiskCommand and NodeDiskCommand.
inline constexpr std::uint64_t kAnswersDiskCommands = 2'048;

void run_disk_command(Admitted<Action::kDiskCommand> admitted, NodeId node, DiskRequest request,
                      Done<DiskOutcome> done);
// Runs a command that another node has passed on.
void run_disk_command_here(FromNode admitted, DiskRequest request, Done<DiskOutcome> done);

}  // namespace andyx::server
