#include "server/api/disks.h"

#include <fmt/format.h>

#include <utility>

#include "server/broker/calls/ask.h"
#include "server/broker/calls/shared_call.h"
#include "server/broker/loop/core_loop.h"

namespace andyx::server {
namespace {

// Counts the partitions as unlisted that exceed half of a frame.
void fit_into_frame(DiskOutcome& outcome) {
  constexpr std::size_t kEntryOverheadBytes = 96;
  std::size_t listed = 0;
  for (std::size_t bytes = 0;
       listed < outcome.partitions.size() && bytes <= limits::kMaxFrameBytes / 2; ++listed) {
    const StoredPartition& one = outcome.partitions[listed];
    bytes += kEntryOverheadBytes + one.topic.size() + one.directory.size() + one.note.size();
  }
  outcome.unlisted += static_cast<std::uint32_t>(outcome.partitions.size() - listed);
  outcome.partitions.resize(listed);
}

void submit_disk_command(CoreLoop& here, const DiskRequest& request, Done<DiskOutcome> done) {
  if (request.action > DiskRequest::Action::kDeleteCopy || request.directory.contains('\0'))
    return done(
        fail(ErrorCode::kBadArgument, "the disk command has an invalid action or directory"));
  if (!here.node().disk_commands)
    return done(fail(ErrorCode::kUnsupportedVersion, "this node does not support disk commands"));
  here.node().disk_commands->submit(
      request, [respond = std::move(done)](Result<DiskOutcome> outcome) mutable {
        if (outcome) fit_into_frame(*outcome);
        respond(std::move(outcome));
      });
}

}  // namespace

constexpr CallType<DiskRequest, DiskOutcome> kDiskCall = shared_call<CallId::kDiskCommand>(
    {.timeout_ms = 115'000, .is_repeatable = false, .skips_offline = true}, submit_disk_command);

void run_disk_command(Admitted<Action::kDiskCommand> admitted, NodeId node, DiskRequest request,
                      Done<DiskOutcome> done) {
  CoreLoop& here = admitted.loop();
  if (node != here.node_id() && !here.image().find_node(node))
    return done(fail(ErrorCode::kUnknownNode, fmt::format("the cluster has no node {}", node)));
  ask_node(here, kDiskCall, node, std::move(request), std::move(done));
}

}  // namespace andyx::server
