// Declares a call between nodes, which the functions of ask.h send. A new call is made with
// shared_call(). A released one keeps its own frames, which a *_frames.cc file writes and reads.
#pragma once

#include <cstdint>

#include "protocol/base/limits.h"
#include "protocol/frame/frame_writer.h"
#include "server/runtime/done.h"

namespace andyx::protocol {
enum class Body : std::uint8_t;
struct Frame;
}  // namespace andyx::protocol

namespace andyx::server {

class CoreLoop;

struct CallRules {
  protocol::Body response{};  // the type of the response frame; by default, any type is accepted
  // Limits each attempt on another node. An attempt on this node has no time limit.
  std::uint32_t timeout_ms = limits::kNodeGatherMs;
  // For this long, errors that a failover causes lead to another attempt.
  std::uint32_t retry_ms = 0;
  // If false, a lost response ends the call with an error that satisfies has_unknown_outcome().
  bool is_repeatable = true;
  // The other node first applies the metadata that the calling loop has.
  bool awaits_metadata = false;
  // The call fails immediately if the metadata shows the other node as offline.
  bool skips_offline = false;
  // The error of another node starts with "node N: ". ask_each() never adds this.
  bool names_node = true;
  // The response of this node is delivered in a later turn of the loop.
  bool yields = false;
};

template <typename RequestValue, typename ResponseValue>
struct CallType {
  using Request = RequestValue;
  using Response = ResponseValue;

  CallRules rules;
  // Runs the call on this node. It must copy what it keeps of the request, and can call `done` on
  // any thread. If it drops `done`, the call fails with kTimedOut.
  void (*serve)(CoreLoop& here, const Request& request, Done<Response> done) = nullptr;
  frame::Body (*write)(flatbuffers::FlatBufferBuilder& builder, const Request& request) = nullptr;
  // Reads a frame of the type `rules.response`. It can be null if Response is void.
  Result<Response> (*read)(const protocol::Frame& frame, const Request& request) = nullptr;
};

// Returns the error for a response that cannot be read.
std::unexpected<Error> malformed_response();

}  // namespace andyx::server
