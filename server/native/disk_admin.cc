// Commands for the disks of a node.
#include <vector>

#include "server/api/disks.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

DiskRequest disk_request_of(const protocol::DiskCommand& body) {
  return {static_cast<DiskRequest::Action>(body.action()), flatbuffers::GetString(body.directory()),
          flatbuffers::GetString(body.topic()), body.partition(), body.accept_data_loss()};
}

void send_disk_outcome(const DiskOutcome& outcome, Reply reply) {
  reply.body(protocol::Body::DiskReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    std::vector<flatbuffers::Offset<protocol::DiskPartition>> listed;
    listed.reserve(outcome.partitions.size());
    for (const StoredPartition& one : outcome.partitions) {
      listed.push_back(protocol::CreateDiskPartitionDirect(builder, one.topic.c_str(),
                                                           one.partition, one.directory.c_str(),
                                                           one.start, one.end, one.note.c_str()));
    }
    return protocol::CreateDiskReplyDirect(builder, &listed, outcome.unlisted,
                                           outcome.note.c_str());
  });
}

}  // namespace

void handle(Admitted<Action::kDiskCommand> admitted, const protocol::DiskCommand& body,
            Reply reply) {
  run_disk_command(std::move(admitted), body.node_id(), disk_request_of(body),
                   then<DiskOutcome>(std::move(reply), send_disk_outcome));
}

}  // namespace andyx::server
