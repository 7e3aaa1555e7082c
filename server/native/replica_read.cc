// Serves another replica that requests batches which are corrupt on its disk or missing at the end
// of its log, or that requests this replica's compaction marks or the end of an epoch.
#include "server/api/cluster_requests.h"
#include "server/api/epoch_end.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

void send_copy(CopyRange read, Reply reply) {
  const auto table = [marks = read.marks](
                         flatbuffers::FlatBufferBuilder& builder,
                         flatbuffers::Offset<flatbuffers::Vector<std::uint8_t>> payload) {
    return protocol::CreateReplicaReadReply(builder, payload, marks.clean, marks.horizon,
                                            marks.reach);
  };
  if (read.batches.empty()) {
    return reply.body(protocol::Body::ReplicaReadReply,
                      [&](auto& builder) { return table(builder, {}); });
  }
  const auto fill = [&](flatbuffers::FlatBufferBuilder& builder, auto payload) {
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::ReplicaReadReply),
                       table(builder, payload).Union()};
  };
  const std::uint64_t correlation_id = reply.correlation_id();
  reply.send(frame_writer().write_with_payload(correlation_id, std::move(read.batches), fill));
}

void send_epoch_end(Offset end, Reply reply) {
  reply.body(protocol::Body::ReplicaReadReply, [end](flatbuffers::FlatBufferBuilder& builder) {
    protocol::ReplicaReadReplyBuilder response(builder);
    response.add_epoch_end(end);
    return response.Finish();
  });
}

}  // namespace

void handle(FromNode admitted, const protocol::ReplicaRead& body, Reply reply) {
  if (body.end_of_epoch() != 0) {
    return find_epoch_end(std::move(admitted), body.partition_id(), body.end_of_epoch(),
                          then<Offset>(std::move(reply), send_epoch_end));
  }
  if (body.tail()) {
    return read_tail(std::move(admitted), body.partition_id(), body.from(), body.last_epoch(),
                     then<CopyRange>(std::move(reply), send_copy));
  }
  read_copy(std::move(admitted), body.partition_id(), body.internal(), body.from(), body.to(),
            body.compact_to(), then<CopyRange>(std::move(reply), send_copy));
}

}  // namespace andyx::server
