#include "tests/sim/cluster/native/deliveries.h"

namespace andyx::simulation::native {

Deliveries::Deliveries(Topic& topic, std::uint32_t partition, const SubscriptionPlan& plan)
    : topic_(topic),
      ledger_(topic.ledger(partition)),
      plan_(plan),
      name_(fmt::format("{} {}", ledger_.name(), plan.name)),
      progress_(topic.expect_progress(plan.name, partition)) {}

Deliveries::State& Deliveries::state_of(Offset offset) {
  if (offset >= states_.size()) states_.resize(offset + 1);
  return states_[offset];
}

const SentMessage& Deliveries::delivered(View& view, const client::Message& message) {
  const SentMessage& sent = ledger_.received(message);
  count("native.delivered");
  if (sent.deliver_at_us == 0) {
    check_order(sent);
  } else {
    const TimeUs early_us = sent.deliver_at_us - net::wall_time_us();
    if (early_us > max_clock_error_us(topic_.world()))
      violation("delivered-early", "{}: offset {}, by {} us", name_, message.offset, early_us);
    count("native.delayed");
  }
  if (state_of(message.offset).deliveries++ > 0) check_repeat(view, message.offset);
  view.current_at = std::max(view.current_at, sent.sent_at);
  view.end = std::max(view.end, message.offset + 1);
  view.previous = message.offset;
  return sent;
}

void Deliveries::check_order(const SentMessage& message) {
  const bool by_key = plan_.spec.key_ordered;
  if (plan_.is_shared() && !plan_.is_resilient() && !by_key) return;
  while (floor_ < ledger_.start() || is_settled(floor_)) ++floor_;
  for (Offset offset = floor_; offset < message.committed_offset; ++offset) {
    const State& state = state_of(offset);
    if (plan_.is_resilient() || by_key ? state.is_settled : state.deliveries > 0) continue;
    const SentMessage* const earlier = ledger_.at(offset);
    if (earlier == nullptr || earlier->deliver_at_us != 0) continue;
    if ((by_key && earlier->key != message.key) || ledger_.may_be_deleted(offset)) continue;
    violation("delivered-out-of-order", "{}: offset {} overtakes {}", name_,
              message.committed_offset, offset);
  }
}

void Deliveries::check_repeat(const View& view, Offset offset) {
  const State& state = state_of(offset);
  if (state.deliveries <= state.returns + 1 && !state.is_settled) return;
  count("native.repeated");
  if (topic_.world().plan().profile == Profile::kCalm)
    violation("needless-redelivery", "{}: offset {}", name_, offset);
  // A copy can have been in the client or in the network since before the confirmation.
  const Time delivered_after =
      std::max(view.current_at, state.confirmed_to == view.consumer ? view.drained_at : 0);
  if (state.confirmed_at && *state.confirmed_at < delivered_after) {
    violation("confirmed-ack-undone", "{}: offset {} is redelivered, but was confirmed at {} ms",
              name_, offset, *state.confirmed_at / kMs);
  }
  if (!plan_.is_resilient() || plan_.is_shared() || topic_.plan().has_delays) return;
  if (view.end > offset + std::max(plan_.max_unconfirmed_acks, 1U) &&
      !ledger_.may_be_deleted(offset))
    violation("too-many-repeats", "{}: back from offset {} to {}", name_, view.end - 1, offset);
  // With more partitions, a consumer does not count a reconnect until all of them are open.
  if (offset < view.previous && topic_.plan().spec.partitions == 1)
    violation("repeated-out-of-order", "{}: offset {} follows {}", name_, offset, view.previous);
}

void Deliveries::responded(View& view, Offset offset, client::AnswerKind kind) {
  using enum client::AnswerKind;
  State& state = state_of(offset);
  if (kind == kUnacknowledge || kind == kGiveBack) {
    note("{}: returns {}", name_, offset);
    count("native.returned");
    ++state.returns;
    return;
  }
  state.is_settled = true;
  if (kind == kDeadLetter) {
    note("{}: rejects {}", name_, offset);
    state.is_rejected = true;
  } else {
    view.unconfirmed.push_back(offset);
  }
}

void Deliveries::confirmed(const View& view) {
  for (const Offset offset : view.unconfirmed) {
    State& state = state_of(offset);
    if (state.confirmed_at) continue;
    state.confirmed_at = now();
    state.confirmed_to = view.consumer;
    count("native.acks-confirmed");
    progress_.advance();
  }
}

void Deliveries::dead_lettered(const client::DeadLetter& letter) {
  const Offset offset = letter.source_offset;
  if (ledger_.messages()[ledger_.identify(letter.message)].committed_offset != offset)
    violation("wrong-dead-letter", "{}: it is not a copy of offset {}", name_, offset);
  State& state = state_of(offset);
  if (std::exchange(state.is_dead_letter, true))
    violation("wrong-dead-letter", "{}: offset {} has two dead letters", name_, offset);
  // Disconnects count toward the delivery limit too.
  const std::uint32_t limit = plan_.spec.delivery.max_deliveries.value_or(0);
  const bool is_calm = topic_.world().plan().profile == Profile::kCalm;
  if (!state.is_rejected && (limit == 0 || (is_calm ? state.returns : letter.deliveries) < limit))
    violation("wrong-dead-letter", "{}: offset {} has not failed often enough", name_, offset);
  count("native.dead-letters");
}

void Deliveries::finish() {
  for (Offset offset = ledger_.start(); offset < ledger_.end(); ++offset) {
    const State& state = state_of(offset);
    if (state.is_dead_letter || ledger_.may_be_deleted(offset)) continue;
    if (state.is_rejected) violation("dead-letter-lost", "{}: offset {}", name_, offset);
    if (!state.is_settled)
      violation("not-delivered", "{}: offset {} is done, but was never acknowledged", name_,
                offset);
  }
}

}  // namespace andyx::simulation::native
