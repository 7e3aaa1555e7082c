// What this node says of itself.
#include "server/api/node_overview.h"
#include "server/encoding/descriptions.h"
#include "server/encoding/metrics.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

void send_diagnostics(Session& session, Reply reply) {
  auto diagnostics = admit<Action::kDiagnostics>(session);
  if (!diagnostics) return reply.error(diagnostics.error());
  auto metrics = admit<Action::kMetrics>(session);
  if (!metrics) return reply.error(metrics.error());
  metrics::render_metrics(std::move(*metrics), {},
                          [configuration = show_configuration(std::move(*diagnostics)),
                           reply = std::move(reply)](metrics::Rendered response) mutable {
                            // The metrics of the node come first, and those of very many topics may
                            // not fit a frame.
                            std::string& text = response.body;
                            if (text.size() > limits::kMaxBytesOfList)
                              text.replace(text.rfind('\n', limits::kMaxBytesOfList) + 1,
                                           std::string::npos, "# truncated\n");
                            reply.body(protocol::Body::NodeStatusReply,
                                       [&](flatbuffers::FlatBufferBuilder& builder) {
                                         const auto options = builder.CreateString(configuration),
                                                    values = builder.CreateString(text);
                                         protocol::NodeStatusReplyBuilder status(builder);
                                         status.add_configuration(options);
                                         status.add_metrics(values);
                                         return status.Finish();
                                       });
                          });
}

}  // namespace

void handle(Admitted<Action::kNodeStatus> admitted, const protocol::NodeStatus& body, Reply reply) {
  if (body.diagnostics()) return send_diagnostics(admitted.session(), std::move(reply));
  look_at_node(std::move(admitted), [reply = std::move(reply)](const NodeOverview& view) mutable {
    reply.body(protocol::Body::NodeStatusReply,
               [&](flatbuffers::FlatBufferBuilder& builder) { return make_info(builder, view); });
  });
}

}  // namespace andyx::server
