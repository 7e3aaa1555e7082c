// Between nodes: the subscriptions that lag on the mains of this one.
#include "server/api/lagging.h"

#include <vector>

#include "server/api/released_calls.h"
#include "server/core/metadata/image.h"
#include "server/encoding/descriptions.h"
#include "server/native/handlers.h"

namespace andyx::server {

void handle(FromNode admitted, const protocol::LaggingList& body, Reply reply) {
  const LaggingQuery query{.problems_only = body.problems_only(),
                           .topic = std::string(field_text(body.topic()))};
  lagging_here(admitted.loop(), query, [reply = std::move(reply)](Result<Lagging> lagging) mutable {
    if (!lagging) return reply.error(lagging.error());
    reply.body(protocol::Body::LaggingReply, [&](flatbuffers::FlatBufferBuilder& builder) {
      std::vector<flatbuffers::Offset<protocol::LaggingSubscription>> all;
      for (const LaggingSubscription& one : lagging->subscriptions) {
        all.push_back(protocol::CreateLaggingSubscriptionDirect(
            builder, one.topic->id, one.name.c_str(), one.lag_messages, one.lag_ms, one.in_flight,
            one.blocked.c_str()));
      }
      const auto raised = make_infos(builder, lagging->problems);
      const auto recorded = make_infos(builder, lagging->recorded);
      return protocol::CreateLaggingReplyDirect(builder, &all, nullptr, &raised, &recorded,
                                                lagging->omitted_problems);
    });
  });
}

}  // namespace andyx::server
