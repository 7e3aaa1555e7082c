// Read by offset, and the offset of a start position.
#include "server/api/read.h"

#include "server/broker/session/session.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

void send_batches(BatchesRead read, Reply reply) {
  const std::uint64_t correlation_id = reply.correlation_id();
  const auto fill = [&](flatbuffers::FlatBufferBuilder& builder, auto batches) {
    const auto cancelled = read.cancelled.empty() ? 0 : builder.CreateVector(read.cancelled);
    auto body = protocol::CreateReadReply(builder, read.start_offset, read.committed_offset,
                                          read.epoch, batches, cancelled);
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::ReadReply), body.Union()};
  };
  reply.send(
      frame_writer().write_with_payload(correlation_id, std::move(read.batches).pieces(), fill));
}

void send_key_messages(KeyMessages found, Reply reply) {
  const std::uint64_t correlation_id = reply.correlation_id();
  const auto fill = [&](flatbuffers::FlatBufferBuilder& builder, auto batches) {
    auto body =
        protocol::CreateKeyReadReply(builder, found.offset, found.has_more, batches, found.history);
    return frame::Body{static_cast<std::uint8_t>(protocol::Body::KeyReadReply), body.Union()};
  };
  reply.send(frame_writer().write_with_payload(correlation_id, std::move(found.messages), fill));
}

void send_offset(const FoundOffset& found, Reply reply) {
  reply.body(protocol::Body::LookupOffsetReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    return protocol::CreateLookupOffsetReply(builder, found.offset, found.start_offset,
                                             found.committed_offset, found.blocking_producer);
  });
}

}  // namespace

void handle(Admitted<Action::kRead> admitted, const protocol::Read& body, Reply reply) {
  read(std::move(admitted),
       {.partition = body.partition(),
        .offset = body.offset(),
        .max_bytes = body.max_bytes(),
        .max_wait_ms = body.max_wait_ms(),
        .epoch = body.main_epoch(),
        .browsing = body.browsing()},
       then<BatchesRead>(std::move(reply), send_batches));
}

void handle(Admitted<Action::kKeyRead> admitted, const protocol::KeyRead& body, Reply reply) {
  if (body.kind() > protocol::KeyReadKind::MAX)
    return reply.error({ErrorCode::kBadArgument, "the kind of the key request is unknown"});
  KeyReadRequest request{.key = {body.key()->begin(), body.key()->end()},
                         .known_history = body.history(),
                         .wait_ms = body.max_wait_ms()};
  if (body.kind() == protocol::KeyReadKind::changed) request.known = body.offset();
  if (body.kind() == protocol::KeyReadKind::history) request.history_from = body.offset();
  read_key(std::move(admitted), body.partition(), std::move(request),
           then<KeyMessages>(std::move(reply), send_key_messages));
}

void handle(Admitted<Action::kOffsetLookup> admitted, const protocol::LookupOffset& body,
            Reply reply) {
  look_up_offset(std::move(admitted), body.partition(), *body.at(),
                 then<FoundOffset>(std::move(reply), send_offset));
}

}  // namespace andyx::server
