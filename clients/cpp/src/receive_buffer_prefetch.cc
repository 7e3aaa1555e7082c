// The part of ReceiveBuffer that holds prefetched messages back: on pipelined streams, in queues,
// during a pause and after their expiry. docs/protocol.md has the rules.
#include <algorithm>
#include <utility>

#include "clients/cpp/src/receive_buffer.h"
#include "protocol/net/loop.h"

namespace andyx::client {
namespace {

// A queue's prefetched message goes to another worker after this long.
constexpr std::uint64_t kMaxQueueWaitMs = 200;
// A consumer that holds a job and has not polled for this long is no longer waiting for another
// one.
constexpr std::uint64_t kMaxIdleWithJobMs = 10'000;

}  // namespace

std::uint64_t ReceiveBuffer::clock_ms() { return net::monotonic_ns() / 1'000'000; }

// Removes the first message from a delivery in the queue.
ReceiveBuffer::Received ReceiveBuffer::split_off(const std::deque<Received>::iterator& from) {
  if (from->split == nullptr) {
    from->split = std::make_shared<SplitDelivery>(from->partition, from->batches,
                                                  std::move(from->redeliveries));
  }
  OffsetRange& range = from->ranges.front();
  Received one{.partition = from->partition,
               .ranges = {{range.first, range.first}},
               .credit_messages = 1,
               .split = from->split};
  if (range.first++ == range.last) from->ranges.erase(from->ranges.begin());
  if (from->ranges.empty()) {
    const Received rest = remove_received(from);
    one.credit_bytes = rest.credit_bytes;
    one.credit_messages = rest.credit_messages;
  } else {
    --from->credit_messages;
    --slots_[one.partition].waiting_credit;
  }
  return one;
}

// ---- Pipelined streams ----

bool ReceiveBuffer::is_at_ack_limit(const Slot& slot) const {
  const std::uint32_t granted = slot.terms.max_unconfirmed_acks;
  return slot.unconfirmed >= (granted > 0 ? granted : options_.max_unconfirmed_acks);
}

// Notifies the server if messages are waiting only because of that limit, so that operators see it.
void ReceiveBuffer::report_pause(std::uint32_t partition) {
  Slot& slot = slots_[partition];
  if (!slot.terms.pipelined || !is_at_ack_limit(slot) || slot.pause_reported) return;
  if (slot.waiting == 0 || !slot.held.empty() || on_hold(slot)) return;
  slot.pause_reported = slot.credit.paused = true;
  credit_due(partition);
}

bool ReceiveBuffer::may_continue_pipeline(const Slot& slot) const {
  return slot.held.empty() && !is_at_ack_limit(slot) &&
         clock_ms() < std::min(slot.lease_until_ms, attached_until_ms_);
}

void ReceiveBuffer::set_attachment_lease(std::uint64_t until_ms) {
  const std::lock_guard lock(mutex_);
  attached_until_ms_ = until_ms;
  announce();
}

void ReceiveBuffer::extend_stream_lease(std::uint32_t partition, std::uint64_t until_ms) {
  const std::lock_guard lock(mutex_);
  Slot& slot = slots_[partition];
  slot.lease_until_ms = std::max(slot.lease_until_ms, until_ms);
  if (slot.terms.pipelined && slot.waiting > 0) announce();
}

// Handles what is special about an answer on a pipelined stream. Returns false if the server is not
// to receive it.
bool ReceiveBuffer::prepare_pipelined_answer(AnswerKind kind, std::uint32_t partition,
                                             OffsetRange range) {
  Slot& slot = slots_[partition];
  const bool current =
      !slot.held.empty() && range.first <= slot.current && slot.current <= range.last;
  if (kind == AnswerKind::kExtend) {
    if (current) slot.current_since_ms = clock_ms();
    return false;
  }
  if (!settles(kind)) return true;
  if (!current || range.count() > 1) {
    // Without prefetching, the server would not deliver these messages after their answer.
    HeldRanges settled;
    for (const OffsetRange& ours : slot.given_back.others(range)) settled.add(ours);
    if (current) settled.remove({slot.current, slot.current});
    for (const OffsetRange& earlier : slot.in_hand.common(range)) slot.answered.add(earlier);
    drop_unseen(partition, settled);
  }
  if (current && slot.waiting > 0) {
    changed_.notify_all();
    if (options_.on_received) {
      announces_ = true;
      tell_work();
    }
  }
  return true;
}

// Returns the time until this partition must be checked again.
std::uint64_t ReceiveBuffer::expire_current(std::uint32_t partition, std::uint64_t now_ms) {
  Slot& slot = slots_[partition];
  const std::uint64_t due_ms = slot.current_since_ms + slot.terms.ack_timeout_ms;
  if (slot.held.empty()) return slot.terms.ack_timeout_ms;
  if (now_ms < due_ms) return due_ms - now_ms;
  // It stays in hand, because a late acknowledgement still counts.
  slot.held.clear();
  queue_answer({.kind = AnswerKind::kUnacknowledge}, partition, {slot.current, slot.current});
  answers_due(partition);
  return slot.terms.ack_timeout_ms;
}

// ---- Queues ----

// Each partition prefetches at least one message, which is too much for a slow worker of a topic
// with many partitions. Those whose messages had to be given back take turns with the others.
void ReceiveBuffer::pass_turn(std::uint32_t partition) {
  for (std::size_t tried = 0; tried < slots_.size(); ++tried) {
    last_turn_ = (last_turn_ + 1) % static_cast<std::uint32_t>(slots_.size());
    if (slots_[last_turn_].withheld.messages == 0) continue;
    if (last_turn_ != partition) {
      Slot& slot = slots_[partition];
      slot.withheld.messages += std::exchange(slot.credit.messages, 0);
    }
    return release_credit(last_turn_);
  }
}

// Returns the time until the queue must be checked again. An idle worker keeps its messages, or one
// that sleeps between its polls would never get any.
std::uint64_t ReceiveBuffer::give_back_stale(std::uint64_t now_ms) {
  const auto holds_job = [](const Slot& slot) { return !slot.in_hand.empty(); };
  if (idle_ && now_ms >= idle_since_ms_ + kMaxIdleWithJobMs &&
      std::ranges::any_of(slots_, holds_job))
    idle_ = false;
  while (!idle_ && !queue_.empty()) {
    const std::uint64_t due_ms = queue_.front().received_ms + kMaxQueueWaitMs;
    if (now_ms < due_ms) return due_ms - now_ms;
    return_received(queue_.front().partition);
    changed_.notify_all();  // A caller of take() has to release the credit.
  }
  return kMaxQueueWaitMs;
}

// ---- Both ----

std::optional<std::uint64_t> ReceiveBuffer::check_deadlines(std::uint64_t now_ms) {
  const std::lock_guard lock(mutex_);
  std::optional<std::uint64_t> next_ms;
  if (is_adaptive()) next_ms = give_back_stale(now_ms);
  for (std::uint32_t i = 0; i < slots_.size(); ++i) {
    if (!slots_[i].terms.pipelined || slots_[i].terms.ack_timeout_ms == 0) continue;
    const std::uint64_t wait_ms = expire_current(i, now_ms);
    next_ms = std::min(next_ms.value_or(wait_ms), wait_ms);
  }
  return next_ms;
}

// ---- Pauses and expiry ----

void ReceiveBuffer::set_paused(std::uint32_t partition, bool paused) {
  const std::lock_guard lock(mutex_);
  *slots_[partition].paused = paused;
  if (!paused) announce();
}

// Answers the expired messages of a delivery in the queue. Returns true if it has no others.
bool ReceiveBuffer::expire(Received& received, std::uint64_t now_ms) {
  for (const OffsetRange& range : received.expiries.remove_expired(received.ranges, now_ms)) {
    slots_[received.partition].copies.remove(range);
    queue_answer({.kind = kExpiredAnswer}, received.partition, range);
    answers_due(received.partition);
  }
  if (received.ranges.empty()) release_emptied(received);
  return received.ranges.empty();
}

void ReceiveBuffer::expire_received() {
  const std::lock_guard lock(mutex_);
  std::erase_if(queue_, [this, now_ms = clock_ms()](Received& one) { return expire(one, now_ms); });
}

std::deque<ReceiveBuffer::Received>::iterator ReceiveBuffer::first_unexpired() {
  for (;;) {
    const auto first = first_available();
    if (first == queue_.end() || first->expiries.empty() || !expire(*first, clock_ms()))
      return first;
    queue_.erase(first);
  }
}

void ReceiveBuffer::withdraw_unread(BatchProgress& progress, Received unread) {
  const std::lock_guard lock(mutex_);
  BatchControls& controls = progress.controls();
  Slot& slot = slots_[unread.partition];
  for (const OffsetRange& range : std::exchange(unread.ranges, {}))
    for (const OffsetRange& left : progress.not_skipped(range)) unread.ranges.push_back(left);
  for (const OffsetRange& range : controls.expiries.remove_expired(unread.ranges, clock_ms())) {
    withdraw(progress, slot, range);
    if (controls.generation != slot.generation) continue;
    queue_answer({.kind = kExpiredAnswer}, unread.partition, range);
    answers_due(unread.partition);
  }
  if (controls.is_paused()) postpone(progress, std::move(unread));
}

// Removes unread messages from a batch. The application can still have other copies of them.
void ReceiveBuffer::withdraw(BatchProgress& progress, Slot& slot, OffsetRange range) {
  progress.skip(range);
  for (const OffsetRange& only_copy : slot.copies.others(range)) slot.in_hand.remove(only_copy);
  if (progress.controls().generation == slot.generation) slot.held.remove(range);
}

void ReceiveBuffer::postpone(BatchProgress& progress, Received unread) {
  BatchControls& controls = progress.controls();
  Slot& slot = slots_[unread.partition];
  controls.paused = nullptr;
  // If the application has acknowledged messages in advance, nothing would deliver them again.
  const auto is_in_hand = [&](OffsetRange range) { return slot.in_hand.others(range).empty(); };
  if (unread.ranges.empty() || progress.is_closed() ||
      !std::ranges::all_of(unread.ranges, is_in_hand))
    return;
  for (const OffsetRange& range : unread.ranges) {
    withdraw(progress, slot, range);
    for (const OffsetRange& unseen : slot.in_hand.others(range)) slot.postponed.add(unseen);
  }
  if (controls.generation != slot.generation) return;  // The next stream delivers them.
  unread.expiries = std::exchange(controls.expiries, {});
  stats_.buffered_bytes += unread.batches.size();
  ++slot.waiting;
  // Only the rests of other batches, whose credit has been returned, can precede it.
  const auto later = std::ranges::find_if(queue_, [&](const Received& other) {
    return other.partition == unread.partition &&
           (other.credit_messages > 0 || other.ranges.front().first > unread.ranges.front().first);
  });
  queue_.insert(later, std::move(unread));
}

}  // namespace andyx::client
