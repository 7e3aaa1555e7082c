#include "clients/cpp/src/partition_sender.h"

#include <utility>
#include <variant>

namespace andyx::client {

PartitionSender::PartitionSender(ClientImpl& client, const ProducerOptions& options,
                                 BatchAccumulator& accumulator, Owner& owner,
                                 std::uint32_t partition, const batch::ProducerStamp& identity)
    : client_(client),
      options_(options),
      accumulator_(accumulator),
      owner_(owner),
      partition_(partition),
      core_({.max_in_flight = options.max_in_flight_batches,
             .idempotent = options.idempotent,
             .delivery_timeout_ms = options.delivery_timeout_ms,
             .backoff_min_ms = client.options().backoff_min_ms,
             .backoff_max_ms = client.options().backoff_max_ms,
             .doubt_ms = client.options().doubt_ms,
             .seed = client.cluster().random()}),
      identity_(identity) {}

void PartitionSender::take(SealedBatch batch) {
  batches_.push_back({.batch = std::move(batch)});
  ++taken_;
}

void PartitionSender::begin_taken() {
  while (taken_ > 0) {
    --taken_;
    core_.add(client_.loop().now_ms());
    run();
  }
}

void PartitionSender::tick(std::uint64_t now_ms) {
  if (const auto wake_at_ms = core_.wake_at(); wake_at_ms && *wake_at_ms <= now_ms)
    core_.tick(now_ms);
  run();
}

void PartitionSender::give_up(const Error& reason, bool for_good) {
  core_.give_up(reason, for_good);
  run();
}

void PartitionSender::run() {
  for (auto actions = core_.take_actions(); !actions.empty(); actions = core_.take_actions()) {
    for (const auto& action : actions) {
      std::visit([this](const auto& one) { act(one); }, action);
    }
  }
  if (!is_up() && has_unanswered()) accumulator_.main_is_away();
  if (const auto wake_at_ms = core_.wake_at(); wake_at_ms && !stopped_) owner_.wake_at(*wake_at_ms);
}

// ---- Batches and their answers ----

void PartitionSender::act(const ProducerCore::Send& action) {
  if (stopped_) return;  // by a callback, since the core decided
  batches_[action.id - first_id_].sent_to = topic_id_;
  link_->call_with_payload(
      batches_[action.id - first_id_].batch.bytes,
      [this](flatbuffers::FlatBufferBuilder& builder, auto bytes) {
        return body_of(
            protocol::Body::Produce,
            protocol::CreateProduce(builder, topic_id_, partition_, route_.epoch(),
                                    static_cast<protocol::Acks>(options_.acks), bytes,
                                    acknowledged_.epoch, acknowledged_.end, acknowledged_.span));
      },
      [this, keep = owner_.keep_alive(), id = action.id,
       generation = generation_](const Reply& reply) {
        if (!stopped_ && generation_ == generation) replied(id, reply);
      });
}

void PartitionSender::replied(BatchId id, const Reply& reply) {
  if (!reply && reply.error().code == ErrorCode::kProducerFenced) {
    owner_.fail_for_good(reply.error());
  } else if (reply ||
             reply.error().code != ErrorCode::kConnectionLost) {  // else link_down() follows
    core_.answered(id, verdict_on(id, reply), client_.loop().now_ms());
  }
  run();
  if (!stopped_) follow_route();
}

ProducerCore::Verdict PartitionSender::verdict_on(BatchId id, const Reply& reply) {
  if (reply) {
    const auto* stored = reply->frame->body_as_ProduceReply();
    if (stored == nullptr) {
      return ProducerCore::Refusal{.error = unexpected_response("a produce request").error(),
                                   .stored = Storedness::kMaybeStored};
    }
    // A late response for a deleted topic says nothing about the epochs of its successor.
    const bool current = id >= first_id_ && batches_[id - first_id_].sent_to == topic_id_;
    const MainEpoch epoch = current ? stored->main_epoch() : 0;
    route_.served(node_, epoch);
    return ProducerCore::Success{.base_offset = stored->base_offset(),
                                 .append_time_us = stored->append_time_us(),
                                 .main_epoch = epoch,
                                 .copies = stored->copies(),
                                 .duplicate = stored->duplicate()};
  }
  const auto& error = reply.error();
  // One that was given up meanwhile has no messages to tell of any more.
  if (id >= first_id_ && !batches_[id - first_id_].answered) {
    const auto& batch = batches_[id - first_id_].batch;
    if (error.code == ErrorCode::kDuplicateMessage && !error.duplicates.empty())
      return remove(id, batch.repeated(error.duplicates));
    if (error.code == ErrorCode::kMessageTooLarge && error.limit_bytes > 0)
      return remove(id, batch.too_large(error));
    if (error.code == ErrorCode::kBadArgument && !error.duplicates.empty()) {
      RefusedMessages invalid;
      for (const auto& one : error.duplicates)
        invalid[one.index] = std::unexpected(SendError{error, Storedness::kNotStored});
      return remove(id, invalid);
    }
  }
  if (error.code == ErrorCode::kNotMain) route_.redirected(node_, error.node);
  return ProducerCore::Refusal{.error = error,
                               .stored = error.stored,
                               .retriable = error.retriable,
                               .retry_after_ms = error.retry_after_ms};
}

// Their callbacks are called, and the batch goes on without them.
ProducerCore::Repeated PartitionSender::remove(BatchId id, const RefusedMessages& refused) {
  auto& batch = batches_[id - first_id_].batch;
  const auto count_before = batch.count;
  auto callbacks = batch.remove(refused, options_.compression);
  const bool all = batch.count == 0;
  const SendOutcome& first = refused.begin()->second;
  const BatchOutcome told{.partition = partition_,
                          .count = count_before - batch.count,
                          .first_time_us = batch.first_time_us,
                          .error = first ? nullptr : &first.error(),
                          .duplicate = first && first->duplicate};
  if (options_.on_batch) options_.on_batch(told);
  for (auto& [index, callback] : callbacks) callback(refused.at(index));
  accumulator_.messages_answered(told);
  return {.all = all};
}

void PartitionSender::act(const ProducerCore::Stored& action) {
  ++identity_.sequence;
  if (action.success.base_offset != kNoOffset && action.success.main_epoch != 0) {
    const Offset end = action.success.base_offset + batches_[action.id - first_id_].batch.count;
    Offset first = action.success.duplicate ? end : action.success.base_offset;
    if (acknowledged_.epoch == action.success.main_epoch && acknowledged_.span != 0)
      first = acknowledged_.end - acknowledged_.span;
    if (end > acknowledged_.end) acknowledged_ = {action.success.main_epoch, end, end - first};
  }
  answered(action.id, Delivered{.partition = partition_,
                                .offset = options_.acks == Acks::kNone ? kNoOffset
                                                                       : action.success.base_offset,
                                .append_time_us = action.success.append_time_us,
                                .copies = action.success.copies});
}

void PartitionSender::act(const ProducerCore::Failed& action) {
  if (action.error.code == ErrorCode::kAcknowledgedLost) acknowledged_ = {};  // it is reported now
  answered(action.id, std::unexpected(SendError{action.error, action.stored}));
}

void PartitionSender::answered(BatchId id, const SendOutcome& outcome) {
  auto& unanswered = batches_[id - first_id_];
  auto batch = std::exchange(unanswered.batch, {});
  unanswered.answered = true;
  std::uint64_t in_order = 0;
  for (; !batches_.empty() && batches_.front().answered; ++first_id_, ++in_order)
    batches_.pop_front();
  const BatchOutcome told{.partition = partition_,
                          .count = batch.count,
                          .size_bytes = batch.bytes.size(),
                          .first_time_us = batch.first_time_us,
                          .base_offset = outcome ? outcome->offset : kNoOffset,
                          .append_time_us = outcome ? outcome->append_time_us : 0,
                          .copies = outcome ? outcome->copies : 0,
                          .error = outcome ? nullptr : &outcome.error()};
  // Callbacks first, so that flush() returns after them.
  if (options_.on_batch && told.count > 0) options_.on_batch(told);
  for (auto& [index, callback] : batch.callbacks) {
    if (!outcome) {
      callback(outcome);
      continue;
    }
    Delivered delivered = *outcome;
    if (delivered.offset != kNoOffset) delivered.offset += index;
    callback(delivered);
  }
  const auto resent = core_.resent() - std::exchange(resent_, core_.resent());
  accumulator_.batch_answered(told, batch.charged_bytes, batch.sealed_us, in_order, resent);
}

// ---- The identity ----

void PartitionSender::renewed(const Result<batch::ProducerStamp>& identity) {
  if (!core_.awaits_identity()) return;
  const auto now_ms = client_.loop().now_ms();
  if (identity) {
    identity_ = *identity;
    auto next = identity_;
    for (auto& [batch, answered, sent_to] : batches_) {
      if (answered) continue;
      batch.restamp(next);
      ++next.sequence;
    }
    accumulator_.restamp(partition_, next);
    core_.reopened(now_ms);
  } else {
    core_.reopen_failed(identity.error(), now_ms);
  }
  run();
}

// ---- The main ----

void PartitionSender::follow_route() {
  const auto now_ms = client_.loop().now_ms();
  const auto node = route_.node();
  auto* const link = client_.cluster().link_to(node);
  // Behind a front door another main has the same link.
  if (link != link_ || node != node_) {
    // What is in flight counts as maybe stored from here on; who may not repeat it waits for the
    // answers.
    const bool answers_come = link_ != nullptr && core_.is_up() && core_.in_flight() > 0;
    if (answers_come && !options_.idempotent) return;
    ++generation_;
    core_.link_down({ErrorCode::kNotMain, "the partition's main moved to another node"}, now_ms);
    link_ = link;
    if (link != nullptr) owner_.watch(*link);
  }
  node_ = node;
  if (link != nullptr && link->up() && owner_.may_send()) core_.link_up(route_.epoch(), now_ms);
  run();
}

void PartitionSender::link_slowed() { core_.wait_longer(client_.loop().now_ms()); }

void PartitionSender::link_down(const Error& reason) {
  ++generation_;
  core_.link_down(reason, client_.loop().now_ms());
  route_.unreachable(node_);
  follow_route();
}

}  // namespace andyx::client
