// Produce; opening and closing producers.
#include "protocol/batch/expiry_mark.h"
#include "server/api/append.h"
#include "server/api/named_producers.h"
#include "server/broker/loop/dropped.h"
#include "server/broker/loop/invalid_times.h"
#include "server/broker/session/session.h"
#include "server/core/partition/producer_table.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

// The bytes of the batch, where they lie in the frame.
SharedBytes batch_of(const protocol::Produce& body, const SharedBytes& frame) {
  return frame.slice(static_cast<std::size_t>(body.batch()->data() - frame.data()),
                     body.batch()->size());
}

std::optional<WriteConditions> conditions_of(const protocol::Produce& body) {
  WriteConditions conditions{.history = body.if_history()};
  if (body.if_end_plus_1() != 0) conditions.end = body.if_end_plus_1() - 1;
  if (body.conditions() != nullptr) {
    for (const protocol::KeyCondition* condition : *body.conditions())
      conditions.keys.push_back({condition->index(), condition->offset()});
  }
  if (!conditions.end && conditions.keys.empty()) return std::nullopt;
  return conditions;
}

void refuse(Reply reply, const AppendRefusal& refusal) {
  reply.body(protocol::Body::ErrorReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    std::vector<protocol::DuplicateRecord> duplicates;
    for (const RepeatedMessage& message : refusal.repeated)
      duplicates.emplace_back(message.offset, message.index);
    for (const std::uint32_t index : refusal.invalid) duplicates.emplace_back(kNoOffset, index);
    flatbuffers::Offset<protocol::ConditionFailure> condition;
    if (const auto& failed = refusal.condition) {
      condition = protocol::CreateConditionFailure(
          builder, failed->record ? static_cast<std::int32_t>(*failed->record) : -1, failed->actual,
          failed->is_final);
    }
    std::optional<Storedness> stored;
    if (refusal.is_not_stored) stored = Storedness::kNotStored;
    if (refusal.may_be_stored) stored = Storedness::kMaybeStored;
    return make_error(builder, refusal.error, duplicates.empty() ? nullptr : &duplicates,
                      refusal.may_retry, refusal.limit_bytes, stored, condition, refusal.history);
  });
}

void answer(Reply reply, const AppendAnswer& answer) {
  if (!answer) return refuse(std::move(reply), answer.error());
  reply.body(protocol::Body::ProduceReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    return protocol::CreateProduceReply(builder, answer->base_offset, answer->append_time_us,
                                        answer->epoch, answer->duplicate, answer->copies,
                                        answer->history);
  });
}

void send_opened(const ProducerOpened& opened, std::uint32_t session_ms, Reply reply) {
  reply.body(protocol::Body::ProducerOpenReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    return protocol::CreateProducerOpenReply(builder, opened.id, opened.epoch, session_ms);
  });
}

}  // namespace

void handle(Admitted<Action::kProduce> admitted, const protocol::Produce& body, SharedBytes frame,
            Reply reply) {
  InvalidTimes invalid_times;
  const auto header =
      batch::verify_and_mark_batch({body.batch()->data(), body.batch()->size()}, &invalid_times);
  if (!header) {
    // A client whose batches lie, or a way that changes bytes.
    if (header.error().code != ErrorCode::kMessageTooLarge) return reply.last_error(header.error());
    return reply.error(header.error());
  }
  if (header->producer_id >= kInternalProducers && admitted.session().is_node()) {
    auto node = admit<Action::kNodeRequest>(admitted.session());
    if (!node) return reply.error(node.error());
    return append_from_node(std::move(*node), body.topic_id(), body.partition(),
                            batch_of(body, frame), then_done(std::move(reply)));
  }
  if (invalid_times.count > 0)
    report_invalid_times(admitted.session().loop(), body.topic_id(), invalid_times);
  // A copy of a delayed Kafka record has a time in the past, or a delivery time as well.
  if (invalid_times.ignored_due_ms != 0 && (header->flags & batch::kFlagDeliverAt) == 0 &&
      invalid_times.ignored_due_ms > net::wall_time_us() / 1'000)
    report_ignored_delay(admitted.session().loop().node(), body.topic_id());
  AppendRequest request{.partition = body.partition(),
                        .epoch = body.main_epoch(),
                        .acks = body.acks(),
                        .header = *header,
                        .batch = batch_of(body, frame),
                        .newest_ack = {body.acked_epoch(), body.acked_end(), body.acked_span()},
                        .conditions = conditions_of(body)};
  // The requests of the HTTP gateway look like a stream, but a caller waits for each of them.
  Session& session = admitted.session();
  request.is_streamed =
      !request.conditions && !session.speaker().forwarded &&
      (request.acks == protocol::Acks::none || session.send_pattern().is_streaming());
  frame = {};  // the batch is the only use of its bytes
  append(std::move(admitted), std::move(request),
         [reply = std::move(reply)](const AppendAnswer& given) mutable {
           answer(std::move(reply), given);
         });
}

void handle(Admitted<Action::kProducerOpen> admitted, const protocol::ProducerOpen& body,
            Reply reply) {
  if (body.name() == nullptr || body.name()->size() == 0) {
    return open_producer(
        std::move(admitted),
        then<ProducerOpened>(std::move(reply), [](const ProducerOpened& opened, Reply owed) {
          send_opened(opened, 0, std::move(owed));
        }));
  }
  open_named_producer(
      std::move(admitted),
      {.instance = body.instance(),
       .session = body.session(),
       .resumed_id = body.producer_id(),
       .resumed_epoch = body.producer_epoch()},
      then<ProducerOpened>(std::move(reply), [](const ProducerOpened& opened, Reply owed) {
        send_opened(opened, limits::kConsumerSessionMs, std::move(owed));
      }));
}

void handle(Admitted<Action::kProducerClose> admitted, const protocol::ProducerClose& body,
            Reply reply) {
  close_producer(std::move(admitted), body.producer_id(), then_done(std::move(reply)));
}

}  // namespace andyx::server
