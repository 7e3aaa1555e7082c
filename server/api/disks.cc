#include "server/api/disks.h"

#include <fmt/format.h>

#include <utility>

#include "frame_generated.h"
#include "server/broker/core_loop.h"
#include "server/broker/over_mains.h"

namespace andyx::server {
namespace {

void submit_disk_command(CoreLoop& here, DiskRequest request, Done<DiskOutcome> done) {
  if (request.action > DiskRequest::Action::kDeleteCopy || request.directory.contains('\0'))
    return done(
        fail(ErrorCode::kBadArgument, "the disk command has an invalid action or directory"));
  if (!here.node().disk_commands)
    return done(fail(ErrorCode::kUnsupportedVersion, "this node does not support disk commands"));
  here.node().disk_commands->submit(
      std::move(request), [&here, respond = std::move(done)](Result<DiskOutcome> outcome) mutable {
        here.net_loop().post([then = std::move(respond), result = std::move(outcome)]() mutable {
          then(std::move(result));
        });
      });
}

Result<DiskOutcome> read_disk_reply(NodeId node, const Result<NodeFrame>& response) {
  if (!response) return std::unexpected(response.error());
  const auto* reply = response->frame->body_as_DiskReply();
  if (reply == nullptr || reply->partitions() == nullptr)
    return std::unexpected(not_understood(node));
  DiskOutcome outcome{.note = flatbuffers::GetString(reply->note()), .unlisted = reply->unlisted()};
  for (const protocol::DiskPartition* one : *reply->partitions()) {
    outcome.partitions.push_back({flatbuffers::GetString(one->topic()), one->partition(),
                                  flatbuffers::GetString(one->directory()), one->start_offset(),
                                  one->end_offset(), flatbuffers::GetString(one->note())});
  }
  return outcome;
}

}  // namespace

void run_disk_command(Admitted<Action::kDiskCommand> admitted, NodeId node, DiskRequest request,
                      Done<DiskOutcome> done) {
  constexpr std::uint32_t kDiskCallMs = 115'000;
  CoreLoop& here = admitted.loop();
  if (node == here.node().config.node_id)
    return submit_disk_command(here, std::move(request), std::move(done));
  const auto record = here.image().find_node(node);
  if (!record)
    return done(fail(ErrorCode::kUnknownNode, fmt::format("the cluster has no node {}", node)));
  if (!record->alive || here.links() == nullptr)
    return done(
        fail(ErrorCode::kUnreachable, fmt::format("node {} is offline", node), "Start it first."));
  const auto fill = [node, request](flatbuffers::FlatBufferBuilder& builder) {
    const auto command = protocol::CreateDiskCommandDirect(
        builder, node, static_cast<protocol::DiskAction>(request.action), request.directory.c_str(),
        request.topic.c_str(), request.partition, request.accept_data_loss);
    return node_body(protocol::Body::NodeDiskCommand,
                     protocol::CreateNodeDiskCommand(builder, command));
  };
  const auto respond = std::make_shared<Done<DiskOutcome>>(std::move(done));
  here.links()->call_able(node, kAnswersDiskCommands, fill, kDiskCallMs,
                          [node, respond](const Result<NodeFrame>& response) {
                            (*respond)(read_disk_reply(node, response));
                          });
}

void run_disk_command_here(FromNode admitted, DiskRequest request, Done<DiskOutcome> done) {
  submit_disk_command(admitted.loop(), std::move(request), std::move(done));
}

}  // namespace andyx::server
