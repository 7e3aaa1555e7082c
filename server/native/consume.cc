// Consuming: a consumer attaches and leaves; the flow of one partition to it.
#include "server/api/consume.h"

#include "protocol/base/job_limits.h"
#include "protocol/base/key_limits.h"
#include "server/broker/session/session.h"
#include "server/broker/subscription/subscription_start.h"
#include "server/native/handlers.h"

namespace andyx::server {
namespace {

void send_attached(const ConsumerAttached& now, Reply reply) {
  reply.body(protocol::Body::SubscribeReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    std::vector<std::uint32_t> partitions;
    std::vector<std::uint64_t> epochs;
    for (const PartitionGrant& grant : now.grants) {
      partitions.push_back(grant.partition);
      epochs.push_back(grant.epoch);
    }
    const SubscriptionRecord& record = *now.record;
    return protocol::CreateSubscribeReplyDirect(
        builder, now.topic, now.subscription, now.attach_epoch, &partitions, &epochs,
        limits::kConsumerSessionMs, true, record.type, record.mode, record.key_ordered,
        record.delivery.queue, record.delivery.is_filtered_or_temporary());
  });
}

void send_opened(const StreamOpened& opened, Reply reply) {
  reply.body(protocol::Body::StreamOpenReply, [&](flatbuffers::FlatBufferBuilder& builder) {
    const auto write = [&](const std::vector<OffsetRange>& ranges) {
      std::vector<protocol::OffsetRange> written;
      written.reserve(ranges.size());
      for (const OffsetRange& range : ranges) written.emplace_back(range.first, range.last);
      return written.empty() ? 0 : builder.CreateVectorOfStructs(written);
    };
    const auto lost = write(opened.lost_claims);
    const auto finished = write(opened.finished_claims);
    const auto invalid = write(opened.invalid_claims);
    return protocol::CreateStreamOpenReply(builder, opened.floor, opened.committed, true,
                                           opened.pipelined, opened.ack_timeout_ms, true,
                                           opened.max_unconfirmed_acks, opened.takes_claims, lost,
                                           finished, invalid, opened.lock_limit_ms);
  });
}

std::vector<OffsetRange> ranges_of(
    const flatbuffers::Vector<const protocol::OffsetRange*>& vector) {
  std::vector<OffsetRange> ranges;
  ranges.reserve(vector.size());
  for (const auto* range : vector) ranges.push_back({range->first(), range->last()});
  return ranges;
}

// Stops after the claim that exceeds the limit.
std::shared_ptr<Claims> claims_of(const protocol::StreamOpen& body) {
  auto claims = std::make_shared<Claims>();
  if (body.claims() == nullptr) return claims;
  for (const protocol::Claim* claim : *body.claims()) {
    claims->requested.push_back({claim->offset(), claim->append_time_us()});
    if (claims->requested.size() > limits::kMaxClaims) break;
  }
  return claims;
}

// Stops after the output that exceeds a limit, because all of them can refer to the same bytes.
std::vector<Output> outputs_of(const protocol::Answer& body) {
  std::vector<Output> outputs;
  if (body.outputs() == nullptr) return outputs;
  std::size_t bytes = 0;
  for (const protocol::Output* output : *body.outputs()) {
    outputs.push_back({{output->topic_id(), output->partition()},
                       SharedBytes::copy_of({output->batch()->data(), output->batch()->size()})});
    bytes += output->batch()->size();
    if (bytes > limits::kMaxOutputBytes || outputs.size() > kMaxOutputMessages) break;
  }
  return outputs;
}

}  // namespace

void handle(Admitted<Action::kSubscribe> admitted, const protocol::Subscribe& body, Reply reply) {
  auto spec = subscription_spec(body.subscription()->string_view(), body.type(), body.mode(),
                                body.start(), body.key_ordered());
  if (!spec) return reply.error(spec.error());
  attach_consumer(std::move(admitted),
                  {.subscription = std::move(*spec),
                   .create = body.create(),
                   .name = body.consumer() == nullptr ? std::string() : body.consumer()->str(),
                   .session = body.session(),
                   .priority = body.priority(),
                   .take_over = body.take_over(),
                   .queue = body.queue(),
                   .adopt_type = body.adopt_type(),
                   .adopt_mode = body.adopt_mode(),
                   .delete_after_idle_ms = body.delete_after_idle_ms()},
                  then<ConsumerAttached>(std::move(reply), send_attached));
}

void handle(Admitted<Action::kUnsubscribe> admitted, const protocol::Unsubscribe& body,
            Reply reply) {
  detach_consumer(std::move(admitted), body.subscription_id(), body.attach_epoch(),
                  then_done(std::move(reply)));
}

void handle(Admitted<Action::kStreamOpen> admitted, const protocol::StreamOpen& body, Reply reply) {
  open_stream(std::move(admitted),
              {.stream = body.stream(),
               .partition = body.partition(),
               .options = {.attach_epoch = body.attach_epoch(),
                           .credit_bytes = body.credit_bytes(),
                           .credit_messages = body.credit_messages(),
                           .ack_timeout_us = std::uint64_t{body.ack_timeout_ms()} * 1'000,
                           .max_deliveries = body.max_deliveries(),
                           .inherit = body.inherit(),
                           .pipelined = body.pipelined(),
                           .adaptive = body.adaptive(),
                           .max_unconfirmed_acks = body.max_unconfirmed_acks(),
                           .session = body.session(),
                           .worker = body.worker()},
               .claims = claims_of(body),
               .takes_lock_limit = body.takes_lock_limit(),
               .leaves = body.leave()},
              then<StreamOpened>(std::move(reply), send_opened));
}

void handle(Admitted<Action::kStreamClose> admitted, const protocol::StreamClose& body,
            Reply reply) {
  std::optional<std::vector<OffsetRange>> in_hand;
  if (body.in_hand() != nullptr && body.in_hand()->size() <= limits::kMaxRangesPerAnswer)
    in_hand = ranges_of(*body.in_hand());
  close_stream(std::move(admitted), body.stream(), std::move(in_hand), then_done(std::move(reply)));
}

void handle(Admitted<Action::kCredit> admitted, const protocol::Credit& body, Reply reply) {
  reply.none();
  add_credit(std::move(admitted), body.stream(), body.bytes(), body.messages(), body.paused());
}

void handle(Admitted<Action::kAnswer> admitted, const protocol::Answer& body, Reply reply) {
  ConsumerAnswer answer{.stream = body.stream(),
                        .kind = body.kind(),
                        .ranges = ranges_of(*body.ranges()),
                        .delay_ms = body.delay_ms(),
                        .reason = std::string(field_text(body.reason())),
                        .outputs = outputs_of(body)};
  if (answer.outputs.empty())
    return answer_messages(std::move(admitted), std::move(answer), then_done(std::move(reply)));
  answer.is_dropped = std::make_shared<bool>();
  StatusDone done = [is_dropped = answer.is_dropped,
                     to = std::move(reply)](const Status& status) mutable {
    if (!status) return to.error(status.error());
    to.body(protocol::Body::Done, [&](flatbuffers::FlatBufferBuilder& builder) {
      return protocol::CreateDone(builder, *is_dropped);
    });
  };
  answer_messages(std::move(admitted), std::move(answer), std::move(done));
}

}  // namespace andyx::server
