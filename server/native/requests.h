// Every request that a connection may send, once: what it needs, where the gateway passes it on to,
// and its handler.
#pragma once

#include <span>
#include <string_view>

#include "frame_generated.h"
#include "protocol/base/shared_bytes.h"
#include "server/api/admission.h"
#include "server/native/relay_route.h"
#include "server/native/reply.h"

namespace andyx::server {

class Session;

struct RequestKind {
  protocol::Body body{};
  std::string_view name;  // in words, as in "topic create"
  Action action{};
  RelayRoute (*route)(const Image& image, const protocol::Frame& root) = nullptr;
  Resource (*resource)(const protocol::Frame& root) = nullptr;
  // `frame` keeps the bytes that `root` points into. Answers `reply` once, then or later, here or
  // on another loop.
  void (*handle)(Session& session, const protocol::Frame& root, SharedBytes frame,
                 Reply reply) = nullptr;
};

std::span<const RequestKind> all_requests();
// Null: no client and no node sends that as a request.
const RequestKind* find_request(protocol::Body body);

// Where the gateway passes a frame of a client on to. What no client sends goes to a broker, which
// says so; a second Hello is refused.
RelayRoute relay_route(const Image& image, const protocol::Frame& root);

// Whether a quota wants the request to wait; it comes again after that.
bool has_to_wait(Session& session, const protocol::Frame& root);
// Admits the request, and calls the handler. On the session's loop, with a verified frame that is
// no Hello.
void handle_request(Session& session, const protocol::Frame& root, SharedBytes frame, Reply reply);

}  // namespace andyx::server
