// Between nodes: waiting until this one knows metadata that another one has.
#include "server/api/cluster_requests.h"
#include "server/native/handlers.h"

namespace andyx::server {

void handle(FromNode admitted, const protocol::NodeAwait& body, Reply reply) {
  await_metadata(std::move(admitted), body.version(), then_done(std::move(reply)));
}

}  // namespace andyx::server
