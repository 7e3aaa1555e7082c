#include "server/api/cancel.h"

#include <utility>

#include "protocol/base/try_done.h"
#include "server/broker/assembly/routing.h"
#include "server/broker/calls/ask.h"
#include "server/broker/calls/shared_call.h"

namespace andyx::server {
namespace {

void cancel_on_main(CoreLoop& here, const CancelRequest& request, Done<CancelResponse> done) {
  with_partition(here, request.topic, request.partition,
                 [offset = request.offset,
                  found_done = std::move(done)](const Result<Partition*>& found) mutable {
                   ANDYX_TRY_DONE(found_done, found);
                   (*found)->subscriptions().cancellations().cancel(
                       offset,
                       [offset, respond = std::move(found_done)](const Status& cancelled) mutable {
                         ANDYX_TRY_DONE(respond, cancelled);
                         respond(CancelResponse{offset});
                       });
                 });
}

}  // namespace

constexpr CallType<CancelRequest, CancelResponse> kCancelCall = shared_call<CallId::kCancel>(
    {.timeout_ms = 5'000, .retry_ms = 5'000, .names_node = false}, cancel_on_main);

void cancel_message(Admitted<Action::kTopicCancel> admitted, std::uint32_t partition, Offset offset,
                    StatusDone done) {
  const auto topic = admitted.image().topic_named(admitted.resource().path);
  ANDYX_TRY_DONE(done, topic);
  ask_main(admitted.loop(), kCancelCall, (*topic)->id, partition, {(*topic)->id, partition, offset},
           [respond = std::move(done)](const Result<CancelResponse>& cancelled) mutable {
             ANDYX_TRY_DONE(respond, cancelled);
             respond({});
           });
}

}  // namespace andyx::server
