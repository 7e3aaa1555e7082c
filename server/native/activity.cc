// Between nodes: the traffic history of this one, and the state of its mains.
#include "server/api/activity.h"

#include <string>
#include <utility>

#include "server/native/handlers.h"

namespace andyx::server {

void handle(FromNode admitted, const protocol::ActivityRequest& body, Reply reply) {
  const auto* query = body.query();
  report_activity_here(
      std::move(admitted), query == nullptr ? ByteSpan{} : ByteSpan{query->data(), query->size()},
      [reply = std::move(reply)](const Result<std::string>& report) mutable {
        if (!report) return reply.error(report.error());
        reply.body(protocol::Body::ActivityReply, [&](flatbuffers::FlatBufferBuilder& builder) {
          return protocol::CreateActivityReply(
              builder, builder.CreateVector(reinterpret_cast<const std::uint8_t*>(report->data()),
                                            report->size()));
        });
      });
}

}  // namespace andyx::server
