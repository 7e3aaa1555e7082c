// What the handlers of requests have in common; they themselves are listed in requests.cc. On the
// session's loop.
#pragma once

#include "frame_generated.h"
#include "protocol/base/shared_bytes.h"
#include "server/api/admission.h"
#include "server/native/reply.h"

namespace andyx::server {

class ClientConnection;
class Session;
struct MuteRequest;

inline std::string_view field_text(const flatbuffers::String* text) {
  return text == nullptr ? std::string_view{} : text->string_view();
}
Settings settings_of(const flatbuffers::Vector<flatbuffers::Offset<protocol::Setting>>* from);
MuteRequest mute_request_of(const protocol::ProblemMute& body);

// As the metadata keep it; null: none.
auth::Verifier verifier_of(const protocol::KeptSecret* secret);

// The first frame of a connection: who speaks, and whether it may.
void greet(ClientConnection& client, const protocol::Hello& body, Reply reply);

// The action of this request depends on its route, so the operation admits it.
void handle_registry_request(Session& session, const protocol::Frame& root, SharedBytes frame,
                             Reply reply);

}  // namespace andyx::server
