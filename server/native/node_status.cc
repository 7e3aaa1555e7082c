// What this node says of itself.
#include "server/api/node_overview.h"
#include "server/encoding/descriptions.h"
#include "server/native/handlers.h"

namespace andyx::server {

void handle(Admitted<Action::kNodeStatus> admitted, const protocol::NodeStatus&, Reply reply) {
  look_at_node(std::move(admitted), [reply = std::move(reply)](const NodeOverview& view) mutable {
    reply.body(protocol::Body::NodeStatusReply,
               [&](flatbuffers::FlatBufferBuilder& builder) { return make_info(builder, view); });
  });
}

}  // namespace andyx::server
