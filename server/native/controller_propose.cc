// Between nodes: a change of the metadata that was proposed on a node which does not lead.
#include "server/api/cluster_requests.h"
#include "server/native/handlers.h"

namespace andyx::server {

void handle(FromNode admitted, const protocol::ControllerPropose& body, Reply reply) {
  const Uuid command_id{body.command_id_hi(), body.command_id_lo()};
  propose_for_node(
      std::move(admitted), command_id, {body.wish()->data(), body.wish()->size()},
      then<ProposalAnswer>(std::move(reply), [](const ProposalAnswer& answered, Reply owed) {
        owed.body(protocol::Body::ControllerProposeReply,
                  [&](flatbuffers::FlatBufferBuilder& builder) {
                    return protocol::CreateControllerProposeReply(builder, answered.version,
                                                                  answered.result);
                  });
      }));
}

}  // namespace andyx::server
