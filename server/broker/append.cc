#include "server/broker/append.h"

#include <memory>
#include <utility>

#include "server/broker/routing.h"
#include "server/broker/session.h"

namespace andyx::server {
namespace {

// A time that has passed means at once; one too far ahead would hold space for ever.
Status check_deliver_at(ByteSpan batch, const batch::Header& header) {
  if ((header.flags & batch::kFlagDeliverAt) == 0) return {};
  const TimeUs latest_us =
      net::wall_time_us() + TimeUs{1'000} * static_cast<TimeUs>(limits::kMaxDeliverAheadMs);
  for (std::uint32_t i = 0; i < header.count; ++i) {
    const TimeUs at_us = batch::deliver_at_us(batch, i);
    if (at_us >= 0 && at_us <= latest_us) continue;
    return fail(ErrorCode::kBadArgument,
                "message " + std::to_string(i) + " of the batch is to be delivered at " +
                    std::to_string(at_us) + " us since 1970; it may be at most " +
                    std::to_string(limits::kMaxDeliverAheadMs / (24 * 3600 * 1000)) +
                    " days ahead");
  }
  return {};
}

// The limit is told: the client leaves out what is too large, and sends the others.
std::expected<void, AppendRefusal> check_size(const AppendRequest& request, std::uint64_t limit) {
  if (limit >= limits::kMaxMessageBytes) return {};
  const auto size = batch::largest_message_bytes(request.batch.span(), request.header);
  if (size <= limit) return {};
  return std::unexpected(
      AppendRefusal{.error = {ErrorCode::kMessageTooLarge, "a message has " + std::to_string(size) +
                                                               " bytes, the limit here is " +
                                                               std::to_string(limit)},
                    .limit_bytes = limit});
}

std::expected<void, AppendRefusal> check(CoreLoop& here, const AppendRequest& request) {
  const auto refused = [](const Error& error) { return std::unexpected(AppendRefusal{error}); };
  if (request.header.producer_id >= kInternalProducers)
    return refused({ErrorCode::kBadBatch, "producer ids from 2^63 on are the server's own"});
  const auto topic = here.image().find_topic(request.topic);
  if (topic) {
    if (auto active = check_active(*topic); !active) return refused(active.error());
  }
  const std::uint64_t of_node = here.node().config.max_message_bytes;
  if (auto fits = check_size(request, topic ? max_message_bytes(*topic, of_node) : of_node); !fits)
    return fits;
  if (auto timely = check_deliver_at(request.batch.span(), request.header); !timely)
    return refused(timely.error());
  if (request.acks > protocol::Acks::MAX)
    return refused({ErrorCode::kBadArgument, "acks is none, main or quorum"});
  return {};
}

}  // namespace

void append(Session& session, AppendRequest request, AppendDone done) {
  CoreLoop& here = session.loop();
  if (auto good = check(here, request); !good) return done(std::unexpected(good.error()));
  const TopicId topic = request.topic;
  const std::uint32_t index = request.partition;
  with_partition(
      here, topic, index,
      [request = std::move(request), done = std::move(done)](Result<Partition*> found) mutable {
        if (!found) return done(std::unexpected(AppendRefusal{found.error()}));
        (*found)->produce_queue().produce(request.header, std::move(request.batch), request.epoch,
                                          request.acks, std::move(done), request.newest_ack);
      });
}

void append_from_node(Session& session, TopicId topic, std::uint32_t partition, SharedBytes batch,
                      StatusDone done) {
  with_partition(
      session.loop(), topic, partition,
      [batch = std::move(batch), done = std::move(done)](Result<Partition*> found) mutable {
        if (!found) return done(std::unexpected(found.error()));
        (*found)->produce_queue().append_internal(std::move(batch), std::move(done));
      });
}

}  // namespace andyx::server
