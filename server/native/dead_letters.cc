// Listing, redriving and discarding dead letters.
#include "server/api/dead_letters.h"

#include "server/native/handlers.h"

namespace andyx::server {
namespace {

void send_resolved(const DeadLettersResolved& resolved, Reply reply) {
  reply.body(protocol::Body::DeadLetterReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    std::vector<protocol::OffsetRange> ranges;
    ranges.reserve(resolved.offsets.size());
    for (const OffsetRange& range : resolved.offsets) ranges.emplace_back(range.first, range.last);
    return protocol::CreateDeadLetterReplyDirect(builder, &ranges, resolved.next.has_value(),
                                                 resolved.next.value_or(0));
  });
}

}  // namespace

void handle(Admitted<Action::kDeadLetterResolve> admitted, const protocol::DeadLetterResolve& body,
            Reply reply) {
  resolve_dead_letters(std::move(admitted),
                       {.partition = body.partition(),
                        .offsets = {body.first(), body.last()},
                        .action = body.action(),
                        .subscription = std::string(field_text(body.subscription())),
                        .only_failed_subscription = body.only_failed_subscription(),
                        .limit = body.limit(),
                        .forwarded = body.forwarded()},
                       then<DeadLettersResolved>(std::move(reply), send_resolved));
}

}  // namespace andyx::server
