// Read by offset, and the offset of a start position.
#include "server/api/read.h"

#include "server/broker/session.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

void send_batches(BatchesRead read, Reply reply) {
  const std::uint64_t correlation_id = reply.correlation_id();
  const auto fill = [&](flatbuffers::FlatBufferBuilder& builder, auto batches) {
    auto body = protocol::CreateReadReply(builder, read.start_offset, read.committed_offset,
                                          read.epoch, batches);
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::ReadReply), body.Union()};
  };
  reply.send(frame_writer().write_with_payload(correlation_id, std::move(read.batches), fill));
}

void send_offset(const FoundOffset& found, Reply reply) {
  reply.body(protocol::Body::LookupOffsetReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    return protocol::CreateLookupOffsetReply(builder, found.offset, found.start_offset,
                                             found.committed_offset);
  });
}

}  // namespace

void handle(Admitted<Action::kRead> admitted, const protocol::Read& body, Reply reply) {
  read(std::move(admitted),
       {.partition = body.partition(),
        .offset = body.offset(),
        .max_bytes = body.max_bytes(),
        .max_wait_ms = body.max_wait_ms(),
        .epoch = body.main_epoch()},
       then<BatchesRead>(std::move(reply), send_batches));
}

void handle(Admitted<Action::kOffsetLookup> admitted, const protocol::LookupOffset& body,
            Reply reply) {
  look_up_offset(std::move(admitted), body.partition(), *body.at(),
                 then<FoundOffset>(std::move(reply), send_offset));
}

}  // namespace andyx::server
