// Between nodes: waiting until this one knows metadata that another one has.
#include "server/api/cluster_requests.h"
#include "server/native/handlers.h"

namespace andyx::server {

void handle(Session& session, const protocol::NodeAwait& body, Reply reply) {
  await_metadata(session, body.version(), then_done(std::move(reply)));
}

}  // namespace andyx::server
