// Between nodes: the subscriptions that lag on the mains of this one.
#include "server/api/lagging.h"

#include <vector>

#include "server/core/metadata/image.h"
#include "server/native/handlers.h"

namespace andyx::server {

void handle(FromNode admitted, const protocol::LaggingList&, Reply reply) {
  lagging_here(std::move(admitted), [reply = std::move(reply)](Lagging lagging) mutable {
    reply.body(protocol::Body::LaggingReply, [&](flatbuffers::FlatBufferBuilder& builder) {
      std::vector<flatbuffers::Offset<protocol::LaggingSubscription>> all;
      for (const LaggingSubscription& one : lagging.subscriptions) {
        all.push_back(protocol::CreateLaggingSubscriptionDirect(
            builder, one.topic->id, one.name.c_str(), one.lag_messages, one.lag_ms, one.in_flight,
            one.blocked.c_str()));
      }
      return protocol::CreateLaggingReplyDirect(builder, &all);
    });
  });
}

}  // namespace andyx::server
