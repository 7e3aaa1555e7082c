// Between nodes: what a subscription's coordinator asks of the mains of its partitions.
#include "server/api/cluster_requests.h"
#include "server/broker/calls/broker_calls.h"
#include "server/native/handlers.h"

namespace andyx::server {

void handle(FromNode admitted, const protocol::SubscriptionRevoke& body, Reply reply) {
  if (body.partitions() == nullptr || body.epochs() == nullptr ||
      body.partitions()->size() != body.epochs()->size())
    return reply.error(
        {.code = ErrorCode::kBadArgument,
         .message = "the lists of partitions and epochs are missing or differ in length",
         .specific_remedy = "Specify one epoch for each partition to revoke."});
  kRevokeCall.serve(admitted.loop(),
                    {body.topic_id(),
                     body.subscription_id(),
                     {body.partitions()->begin(), body.partitions()->end()},
                     {body.epochs()->begin(), body.epochs()->end()}},
                    then_done(std::move(reply)));
}

void handle(FromNode admitted, const protocol::SubscriptionReady& body, Reply reply) {
  std::vector<std::uint32_t> partitions;
  if (body.partitions() != nullptr)
    partitions.assign(body.partitions()->begin(), body.partitions()->end());
  kReadyCall.serve(admitted.loop(),
                   {body.topic_id(), body.subscription_id(), std::move(partitions), body.version()},
                   then_done(std::move(reply)));
}

}  // namespace andyx::server
