// Between nodes: the calls whose frames carry only bytes or a number.
#include <string>
#include <utility>

#include "protocol/base/try_done.h"
#include "server/api/released_calls.h"
#include "server/api/shared_calls.h"
#include "server/backup/backup_calls.h"
#include "server/broker/calls/broker_calls.h"
#include "server/broker/calls/shared_call.h"
#include "server/core/backup/object_encoding.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

Done<std::string> then_send_bytes(Reply reply,
                                  protocol::Body type = protocol::Body::CoordinatorReply) {
  return then<std::string>(std::move(reply), [type](const std::string& bytes, Reply to) {
    to.send(frame_writer().write(to.correlation_id(), [&](flatbuffers::FlatBufferBuilder& builder) {
      return write_bytes_frame(builder, type, bytes);
    }));
  });
}

template <typename Request, typename Response>
void serve_transaction_call(CoreLoop& here, const CallType<Request, Response>& call, ByteSpan bytes,
                            Reply reply) {
  const auto request = decode_transaction_value<Request>(bytes);
  if (!request) return reply.error(request.error());
  call.serve(here, *request,
             [done = then_send_bytes(std::move(reply))](const Result<Response>& response) mutable {
               ANDYX_TRY_DONE(done, response);
               done(encode_transaction_value(*response));
             });
}

}  // namespace

void handle(FromNode admitted, const protocol::NodeCall& body, Reply reply) {
  serve_shared_call(std::move(admitted), body.id(), carried_bytes(&body),
                    then_send_bytes(std::move(reply)));
}

void handle(FromNode admitted, const protocol::NodeAwait& body, Reply reply) {
  kAwaitCall.serve(admitted.loop(), {body.version()}, then_done(std::move(reply)));
}

void handle(FromNode admitted, const protocol::ActivityRequest& body, Reply reply) {
  serve_encoded(admitted.loop(), kActivityCall, carried_bytes(&body),
                then_send_bytes(std::move(reply), protocol::Body::ActivityReply));
}

void handle(FromNode admitted, const protocol::CoordinatorRequest& body, Reply reply) {
  serve_transaction_call(admitted.loop(), kTransactionCall, carried_bytes(&body), std::move(reply));
}

void handle(FromNode admitted, const protocol::CoordinatorList& body, Reply reply) {
  serve_transaction_call(admitted.loop(), kTransactionPageCall, carried_bytes(&body),
                         std::move(reply));
}

void handle(FromNode admitted, const protocol::TransactionMarkers& body, Reply reply) {
  serve_transaction_call(admitted.loop(), kMarkerCall, carried_bytes(&body), std::move(reply));
}

void handle(FromNode admitted, const protocol::BackupCall& body, Reply reply) {
  const auto request = decode_object<BackupRequest>(carried_bytes(&body));
  if (!request || request->step > BackupStep::kVerify)
    return reply.error(Error{ErrorCode::kBadArgument, "the request about a backup is malformed"});
  backup_call().serve(
      admitted.loop(), *request,
      [done = then_send_bytes(std::move(reply))](const Result<BackupResponse>& response) mutable {
        ANDYX_TRY_DONE(done, response);
        done(std::string(as_text(encode_object(*response).span())));
      });
}

}  // namespace andyx::server
