// Another copy of a partition asks for what is damaged on its disk, or missing at its end.
#include "server/api/cluster_requests.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

void send_copy(std::vector<SharedBytes> read, Reply reply) {
  if (read.empty()) {
    return reply.body(protocol::Body::ReplicaReadReply,
                      [](auto& builder) { return protocol::CreateReplicaReadReply(builder); });
  }
  const auto fill = [](flatbuffers::FlatBufferBuilder& builder, auto payload) {
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::ReplicaReadReply),
                       protocol::CreateReplicaReadReply(builder, payload).Union()};
  };
  const std::uint64_t correlation_id = reply.correlation_id();
  reply.send(frame_writer().write_with_payload(correlation_id, std::move(read), fill));
}

}  // namespace

void handle(FromNode admitted, const protocol::ReplicaRead& body, Reply reply) {
  if (body.tail()) {
    return read_tail(std::move(admitted), body.partition_id(), body.from(), body.last_epoch(),
                     then<std::vector<SharedBytes>>(std::move(reply), send_copy));
  }
  read_copy(std::move(admitted), body.partition_id(), body.internal(), body.from(), body.to(),
            then<std::vector<SharedBytes>>(std::move(reply), send_copy));
}

}  // namespace andyx::server
