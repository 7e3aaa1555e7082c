// The frame NodeCall, which carries every call that is new since 0.4.0 as an id and bytes. The
// request and the response are structs that struct_table.h encodes, so they get new members only at
// the end. server/api/shared_calls.cc lists the calls that a node serves. Any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "frame_generated.h"
#include "protocol/base/try_done.h"
#include "server/broker/calls/call_type.h"
#include "server/core/metadata/table_bytes.h"

namespace andyx::server {

// A number is never reused.
enum class CallId : std::uint16_t {
  kDiskCommand = 1,
  kRate = 5,
  kSettingsBarrier = 6,
  kCancel = 8,
  kPlacement = 12,
  kPendingOutputs = 9,
  kBusyGroup = 13
};

// These write and read a frame whose first field is a vector of bytes. Only NodeCall has an id.
frame::Body write_bytes_frame(flatbuffers::FlatBufferBuilder& builder, protocol::Body type,
                              std::string_view bytes, CallId id = {});
ByteSpan carried_bytes(const void* body);

template <typename Value>
Result<Value> read_table_response(const protocol::Frame& frame) {
  auto value = table::from_bytes<Value>(carried_bytes(frame.body()));
  if (!value) return malformed_response();
  return std::move(*value);
}

// Declares a new call. Send it only at the feature level of the release that adds it.
template <CallId id, typename Request, typename Response>
constexpr CallType<Request, Response> shared_call(CallRules rules,
                                                  void (*serve)(CoreLoop&, const Request&,
                                                                Done<Response>)) {
  rules.response = protocol::Body::CoordinatorReply;
  return {rules, serve,
          [](flatbuffers::FlatBufferBuilder& builder, const Request& request) {
            return write_bytes_frame(builder, protocol::Body::NodeCall, table::to_bytes(request),
                                     id);
          },
          [](const protocol::Frame& frame, const Request&) {
            return read_table_response<Response>(frame);
          }};
}

// Serves a call whose request and response are encoded by struct_table.h.
template <typename Request, typename Response>
void serve_encoded(CoreLoop& here, const CallType<Request, Response>& call, ByteSpan bytes,
                   Done<std::string> done) {
  const auto request = table::from_bytes<Request>(bytes);
  if (!request) return done(fail(ErrorCode::kBadArgument, "the request of a node is malformed"));
  call.serve(here, *request, [respond = std::move(done)](const Result<Response>& response) mutable {
    ANDYX_TRY_DONE(respond, response);
    respond(table::to_bytes(*response));
  });
}

}  // namespace andyx::server
