#include "clients/cpp/src/partition_stream.h"

#include <algorithm>
#include <span>
#include <utility>

#include "clients/cpp/src/key_router.h"
#include "clients/cpp/src/request.h"
#include "protocol/base/limits.h"
#include "protocol/base/unconfirmed_acks.h"

namespace andyx::client {
namespace {

constexpr std::uint32_t kAnswerRetryMs = 50;

// A small batch must not keep a large receive slab.
SharedBytes own_bytes(const SharedBytes& frame, const flatbuffers::Vector<std::uint8_t>& vector) {
  auto bytes = frame.slice(static_cast<std::size_t>(vector.data() - frame.data()), vector.size());
  if (bytes.size() * limits::kMinPinShare < bytes.charged_bytes())
    return SharedBytes::copy_of(bytes.span());
  return bytes;
}

std::vector<OffsetRange> ranges_of(
    const flatbuffers::Vector<const protocol::OffsetRange*>& vector) {
  std::vector<OffsetRange> ranges;
  ranges.reserve(vector.size());
  for (const auto* range : vector)
    if (range->first() <= range->last()) ranges.push_back({range->first(), range->last()});
  return ranges;
}

RejectedClaims rejected_claims(const protocol::StreamOpenReply& reply) {
  const auto listed = [](const auto* vector) {
    return vector == nullptr ? std::vector<OffsetRange>{} : ranges_of(*vector);
  };
  return {.lost = listed(reply.lost_claims()),
          .finished = listed(reply.finished_claims()),
          .invalid = listed(reply.invalid_claims())};
}

static_assert(std::to_underlying(kExpiredAnswer) ==
              std::to_underlying(protocol::AnswerKind::expired));

Expiries expiries_of(const flatbuffers::Vector<const protocol::MessageExpiry*>& vector) {
  const std::uint64_t now_ms = ReceiveBuffer::clock_ms();
  std::vector<Expiries::Entry> entries;
  entries.reserve(vector.size());
  for (const auto* one : vector) {
    const Offset end = one->first() + one->count();
    if (end > one->first())
      entries.push_back({{one->first(), end - 1}, now_ms + one->remaining_ms()});
  }
  return Expiries(std::move(entries));
}

auto ranges_in(flatbuffers::FlatBufferBuilder& builder, std::span<const OffsetRange> ranges) {
  std::vector<protocol::OffsetRange> out;
  out.reserve(ranges.size());
  for (const auto& range : ranges) out.emplace_back(range.first, range.last);
  return builder.CreateVectorOfStructs(out);
}

frame::Body answer_body(flatbuffers::FlatBufferBuilder& builder, std::uint32_t stream,
                        AnswerKind kind, std::span<const OffsetRange> ranges,
                        std::uint32_t delay_ms, const std::string& reason = {},
                        const Outputs* outputs = nullptr) {
  std::vector<flatbuffers::Offset<protocol::Output>> batches;
  for (std::size_t i = 0; outputs != nullptr && i < outputs->batches.size(); ++i) {
    const auto& [topic_id, partition, bytes] = outputs->batches[i];
    batches.push_back(protocol::CreateOutput(builder, topic_id, partition,
                                             builder.CreateVector(bytes.data(), bytes.size())));
  }
  const auto written = batches.empty() ? 0 : builder.CreateVector(batches);
  const auto vector = ranges_in(builder, ranges);
  const auto text = reason.empty() ? 0 : builder.CreateString(reason);
  return body_of(protocol::Body::Answer,
                 protocol::CreateAnswer(builder, stream, static_cast<protocol::AnswerKind>(kind),
                                        vector, delay_ms, text, written));
}

void report_if_paused(const ClientImpl& client, ReceiveBuffer& buffer, const Error& error) {
  const bool pauses =
      error.code == ErrorCode::kNotInSync || error.code == ErrorCode::kObjectStoreUnavailable;
  if (!pauses || !buffer.note_pause(error.message)) return;
  client.warn(
      {.code = std::string(error.name()),
       .topic = {},
       .message = "the consumer is paused and will resume automatically: " + error.message});
}

}  // namespace

PartitionStream::PartitionStream(ClientImpl& client, ReceiveBuffer& buffer, Owner& owner,
                                 std::uint32_t partition, std::uint64_t epoch, NodeLink& link,
                                 NodeId node)
    : client_(client),
      buffer_(buffer),
      owner_(owner),
      partition_(partition),
      epoch_(epoch),
      link_(link),
      node_(node),
      id_(client.next_stream()) {}

// ---- Opening and ending ----

void PartitionStream::open(TopicId topic_id, std::uint32_t subscription_id,
                           const ConsumerOptions& options, std::uint32_t lease_ms,
                           std::uint64_t session) {
  link_.add_stream(id_, this);
  const auto credit = buffer_.credit();
  const bool inherit = true, pipelined = options.max_unconfirmed_acks > 0;
  const bool has_own_limit = options.max_unconfirmed_acks != limits::kDefaultUnconfirmedAcks;
  std::vector<protocol::Claim> claims;
  if (session != 0) {
    for (const JobClaim& claim : buffer_.claims(partition_))
      claims.emplace_back(claim.offset, claim.append_time_us);
  }
  link_.call(
      [&](flatbuffers::FlatBufferBuilder& builder) {
        return body_of(
            protocol::Body::StreamOpen,
            protocol::CreateStreamOpenDirect(
                builder, topic_id, partition_, subscription_id, epoch_, id_, credit.bytes,
                credit.messages, options.ack_timeout_ms, options.max_deliveries, inherit, pipelined,
                buffer_.is_adaptive(), has_own_limit ? options.max_unconfirmed_acks : 0U, session,
                buffer_.is_worker(), claims.empty() ? nullptr : &claims, buffer_.is_worker()));
      },
      [self = shared_from_this(), timeout_ms = options.ack_timeout_ms,
       sent_ms = ReceiveBuffer::clock_ms(), lease_ms](const Reply& reply) {
        if (!self->ended_) self->opened(reply, timeout_ms, sent_ms, lease_ms);
      });
}

void PartitionStream::opened(const Reply& reply, std::uint32_t own_timeout_ms,
                             std::uint64_t sent_ms, std::uint32_t lease_ms) {
  const auto keep = owner_.keep_alive();
  if (!reply) {
    const auto& error = reply.error();
    report_if_paused(client_, buffer_, error);
    // A new main may not know the partition yet, which is no reason to give up the claims.
    const bool unknown = error.code == ErrorCode::kUnknownPartition;
    return ended_by_server(error, unknown && !takes_claims(),
                           unknown || error.retriable || error.code == ErrorCode::kConnectionLost);
  }
  const auto* body = reply->frame->body_as_StreamOpenReply();
  const bool claims_taken = body != nullptr && body->takes_claims();
  if (buffer_.is_worker() && !claims_taken) {
    return owner_.stream_failed(
        partition_,
        {.code = ErrorCode::kSubscriptionConflict,
         .message = "the server did not accept the worker's session",
         .specific_remedy =
             "Check that the subscription is a queue, and that it has not reached its limit of consumers."});
  }
  open_ = true;
  pipelined_ = body != nullptr && body->pipelined();
  const std::uint32_t timeout_ms = body == nullptr ? 0 : body->ack_timeout_ms();
  buffer_.stream_opened(partition_,
                        {.pipelined = pipelined_,
                         .ack_timeout_ms = timeout_ms > 0 ? timeout_ms : own_timeout_ms,
                         .max_unconfirmed_acks = body == nullptr ? 0 : body->max_unconfirmed_acks(),
                         .takes_claims = claims_taken,
                         .lock_limit_ms = body == nullptr ? 0 : body->lock_limit_ms()},
                        claims_taken ? rejected_claims(*body) : RejectedClaims{});
  buffer_.extend_stream_lease(partition_, sent_ms + lease_ms);
  buffer_.locks_confirmed(partition_, sent_ms);
  owner_.stream_opened(partition_);
  retire_if_answered();
}

void PartitionStream::stream_closed(std::uint32_t, const Error& error) {
  const auto self = shared_from_this();
  const auto keep = owner_.keep_alive();
  report_if_paused(client_, buffer_, error);
  ended_by_server(error, false, error.retriable());
}

void PartitionStream::ended_by_server(const Error& error, bool refused, bool retriable) {
  if (retiring_) {
    end(Answers::kDrop);
    owner_.stream_retired(partition_);
  } else if (refused || error.code == ErrorCode::kStaleAttach) {
    owner_.stream_refused(partition_, error);
  } else if (retriable) {
    owner_.stream_lost(partition_, error);
  } else {
    owner_.stream_failed(partition_, error);
  }
}

void PartitionStream::retire() {
  if (std::exchange(retiring_, true)) return;
  buffer_.give_back_received(partition_);
  retire_if_answered();
}

void PartitionStream::retire_if_answered() {
  if (ended_ || !retiring_ || !unconfirmed_.empty() || !buffer_.all_answered(partition_)) return;
  const auto self = shared_from_this();
  close(Answers::kDrop);
  owner_.stream_retired(partition_);
}

void PartitionStream::close(Answers answers, std::vector<OffsetRange> unseen) {
  tell_closed(std::move(unseen));
  end(answers);
}

void PartitionStream::make_way(std::vector<OffsetRange> unseen) {
  if (!takes_claims()) tell_closed(std::move(unseen));
  end(Answers::kKeep);
}

// The server redelivers everything that the stream holds, in the order of the keys. The jobs are
// claimed only if they cannot be later ones of a key.
void PartitionStream::restart(const Error& reason) {
  const auto self = shared_from_this();
  if (!takes_claims() || keeps_order()) {
    tell_closed({});
    buffer_.forget_claims(partition_);
  }
  owner_.stream_lost(partition_, reason);
}

void PartitionStream::tell_closed(std::vector<OffsetRange> unseen) {
  const auto in_hand = buffer_.in_hand(partition_, unseen);
  if (open_ && !pipelined_) answer_apart(AnswerKind::kGiveBack, std::move(unseen));
  // Streams of other consumers on this connection stay: the server cannot tell whose they are.
  link_.tell([&](flatbuffers::FlatBufferBuilder& builder) {
    const auto told =
        in_hand.size() <= limits::kMaxRangesPerAnswer ? ranges_in(builder, in_hand) : 0;
    return body_of(protocol::Body::StreamClose, protocol::CreateStreamClose(builder, id_, told));
  });
}

void PartitionStream::end(Answers answers) {
  ended_ = true;
  answer_timer_.reset();
  link_.remove_stream(id_);
  buffer_.stream_ended(partition_, std::move(unconfirmed_), answers == Answers::kKeep);
}

// ---- Messages and credit ----

void PartitionStream::deliver(std::uint32_t, const SharedBytes& frame,
                              const protocol::Deliver& body) {
  if (body.taken_back() != nullptr)
    return buffer_.taken_back(partition_, ranges_of(*body.taken_back()));
  if (body.lost() != nullptr) return buffer_.locks_expired(partition_, ranges_of(*body.lost()));
  if (body.finished() != nullptr)
    return buffer_.finished_by_other(partition_, ranges_of(*body.finished()));
  if (body.paused() || body.resumed()) return buffer_.set_paused(partition_, body.paused());
  if (body.ranges() == nullptr || body.batches() == nullptr) return;
  ReceiveBuffer::Received received{.partition = partition_,
                                   .batches = own_bytes(frame, *body.batches()),
                                   .ranges = ranges_of(*body.ranges()),
                                   .redeliveries = {},
                                   .credit_bytes = body.charged_bytes()};
  if (received.ranges.empty() || (retiring_ && pipelined_)) return;
  if (retiring_) return buffer_.give_back(partition_, received.ranges);  // it is another's soon
  for (const OffsetRange& range : received.ranges) received.credit_messages += range.count();
  if (body.redeliveries() != nullptr) {
    for (const auto* one : *body.redeliveries()) {
      received.redeliveries.push_back({.offset = one->offset(),
                                       .count = one->count(),
                                       .first_delivered_us = one->first_delivered_us()});
    }
  }
  if (body.expiries() != nullptr) received.expiries = expiries_of(*body.expiries());
  buffer_.add(std::move(received));
}

void PartitionStream::grant_credit() {
  const auto credit = buffer_.take_credit(partition_);
  if (credit.bytes == 0 && credit.messages == 0 && !credit.paused) return;
  link_.tell(request(protocol::CreateCredit, id_, credit.bytes, credit.messages, credit.paused));
}

// ---- Answers ----

void PartitionStream::send_answers(std::size_t max_requests) {
  if (!open_) return;
  while (auto group = buffer_.take_answers(partition_, plain_requests_ >= max_requests)) {
    const auto id = next_answer_++;
    const auto& sent = unconfirmed_.emplace(id, std::move(*group)).first->second;
    if (!sent.outputs) ++plain_requests_;
    link_.call(
        [&](flatbuffers::FlatBufferBuilder& builder) {
          return answer_body(builder, id_, sent.kind, sent.ranges, sent.delay_ms, sent.reason,
                             sent.outputs.get());
        },
        [self = shared_from_this(), id](const Reply& reply) {
          if (!self->ended_) self->answered(id, reply);
        });
  }
}

void PartitionStream::answered(std::uint64_t id, const Reply& reply) {
  if (!reply && reply.error().code == ErrorCode::kConnectionLost) return;  // link_down() follows
  using enum ReceiveBuffer::AnswerOutcome;
  const auto keep = owner_.keep_alive();
  auto group = std::move(unconfirmed_.extract(id).mapped());
  if (!group.outputs) --plain_requests_;
  if (reply) {
    const auto* done = reply->frame->body_as_Done();
    const bool warns = group.outputs && done != nullptr && done->outputs_dropped() &&
                       buffer_.note_dropped(*group.outputs);
    const Offset offset = group.ranges.front().first;
    buffer_.answers_sent(partition_, std::move(group), kConfirmed);
    if (warns) {
      client_.warn(
          {.code = "outputs_dropped",
           .topic = {},
           .message =
               "the outputs for partition " + std::to_string(partition_) + ", offset " +
               std::to_string(offset) +
               " were not written, because the message had already been answered or their topic was deleted"});
      if (ended_) return;  // The callback has dropped the consumer.
    }
  } else {
    const auto& error = reply.error();
    report_if_paused(client_, buffer_, error);
    const bool lost = error.code == ErrorCode::kUnknownStream ||
                      error.code == ErrorCode::kStaleAttach || error.code == ErrorCode::kNotMain;
    const bool again = lost || error.retriable;
    if (!again && error.code != ErrorCode::kNotYours && keeps_order() && redelivers(group.kind)) {
      // The server has not taken back the later messages of the keys, so the hold must not end.
      unconfirmed_.emplace(id, std::move(group));
      return restart(error);
    }
    if (group.outputs && !again && error.code != ErrorCode::kNotYours) {
      client_.key_router().outputs_rejected(error);
      if (buffer_.outputs_rejected(partition_, group, error)) return restart(error);
    } else {
      buffer_.answers_sent(partition_, std::move(group), again ? kSendAgain : kRefused);
    }
    if (error.code == ErrorCode::kStaleAttach && takes_claims())
      return ended_by_server(error, true, false);
    if (lost) return owner_.stream_lost(partition_, error);
    if (again) {
      if (answer_timer_ == nullptr) answer_timer_ = client_.loop().timer();
      return answer_timer_->start(kAnswerRetryMs, 0, [this] { send_answers(); });
    }
  }
  send_answers();
  retire_if_answered();
}

void PartitionStream::answer_apart(AnswerKind kind, std::vector<OffsetRange> ranges,
                                   const std::function<void(const Reply&)>& on_reply) {
  if (!open_) return;
  join_neighbours(ranges);
  for (std::span<const OffsetRange> left = ranges; !left.empty();) {
    const auto part = left.first(std::min<std::size_t>(left.size(), limits::kMaxRangesPerAnswer));
    left = left.subspan(part.size());
    link_.call(
        [&](flatbuffers::FlatBufferBuilder& builder) {
          return answer_body(builder, id_, kind, part, 0);
        },
        on_reply);
  }
}

void PartitionStream::extend_jobs() {
  if (!open_) return;
  auto ranges = buffer_.jobs_to_extend(partition_);
  if (ranges.empty()) return;
  answer_apart(
      AnswerKind::kExtend, std::move(ranges),
      [self = shared_from_this(), sent_ms = ReceiveBuffer::clock_ms()](const Reply& reply) {
        if (reply && !self->ended_) self->buffer_.locks_confirmed(self->partition_, sent_ms);
      });
}

}  // namespace andyx::client
