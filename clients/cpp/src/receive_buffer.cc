#include "clients/cpp/src/receive_buffer.h"

#include <algorithm>
#include <chrono>
#include <ranges>
#include <string>
#include <utility>

#include "clients/cpp/src/client_errors.h"
#include "protocol/base/limits.h"

namespace andyx::client {
namespace {

constexpr std::uint64_t kMinCreditBytes = 1'024;  // of a partition
constexpr std::size_t kBulkBytes = 512 << 10;
constexpr std::chrono::seconds kKeyOrderWait{1};  // then the application's batches end early
// These keep the acknowledgements with outputs within half of a connection's window.
constexpr std::size_t kMaxUnconfirmedOutputBytes = limits::kMaxInFlightBytesPerConnection / 2;
constexpr std::size_t kMaxUnconfirmedOutputs = limits::kMaxInFlightRequestsPerConnection / 2;

std::size_t charge_of(const Outputs& outputs) {
  return std::max(outputs.size_bytes, kMaxUnconfirmedOutputBytes / kMaxUnconfirmedOutputs);
}

std::unexpected<Error> came_too_late(std::uint64_t late) {
  return fail(
      ErrorCode::kNotYours,
      count_of(late, "acknowledgement") +
          " came too late to count: this consumer no longer held the message" +
          (late == 1 ? "" : "s"),
      "Expect redelivery, and make processing idempotent. If this happens often, acknowledge "
      "sooner or increase the ack timeout.");
}

}  // namespace

// ---- Messages to the application ----

void ReceiveBuffer::grow(std::size_t partitions) {
  std::lock_guard lock(mutex_);
  slots_.reserve(partitions);
  while (slots_.size() < partitions) {
    Slot& fresh = slots_.emplace_back();
    fresh.taken = TakenBatches(options_.ack_timeout_ms > 0);
    fresh.terms.ack_timeout_ms = options_.ack_timeout_ms;
  }
  const auto share = std::max<std::size_t>(partitions, 1);
  credit_.bytes = std::max<std::uint64_t>(options_.credit_bytes / share, kMinCreditBytes);
  credit_.messages = std::max<std::uint64_t>(options_.credit_messages / share, 1);
}

void ReceiveBuffer::set_kind(const SubscriptionKind& kind) {
  std::lock_guard lock(mutex_);
  kind_ = kind;
}

void ReceiveBuffer::add(Received received) {
  std::lock_guard lock(mutex_);
  stats_.messages_received += received.credit_messages;
  stats_.bytes_received += received.batches.size();
  stats_.buffered_bytes += received.batches.size();
  Slot& slot = slots_[received.partition];
  slot.paused->store(false, std::memory_order_relaxed);
  ++slot.waiting;
  slot.waiting_credit += received.credit_messages;
  if (is_adaptive()) received.received_ms = clock_ms();
  HeldRanges answered;
  if (is_worker()) {
    keep_redelivered_runs(received, answered);
  } else {
    for (const OffsetRange& range : received.ranges) {
      for (const OffsetRange& copy : slot.in_hand.common(range)) slot.copies.add(copy);
      for (const OffsetRange& copy : slot.answered.common(range)) answered.add(copy);
    }
  }
  const std::uint32_t partition = received.partition;
  queue_.push_back(std::move(received));
  if (!answered.empty()) drop_unseen(partition, answered);
  if (intake_stopped_) return_received(partition);
  report_pause(partition);
  changed_.notify_all();
  if (options_.on_received && is_available(slot)) options_.on_received();
}

bool ReceiveBuffer::on_hold(const Slot& slot) const {
  return keeps_order(slot) && (slot.redeliveries_sent > 0 || slot.answers.contains(redelivers));
}

bool ReceiveBuffer::is_available(const Slot& slot) const {
  if (*slot.paused) return false;
  // The next message of any partition may make the application read one of these keys.
  if (key_changes_ > 0 && kind_.mode == SubscriptionMode::kResilient) return false;
  if (is_lockstep() && slot.unconfirmed > 0) return false;
  return !on_hold(slot) && (!slot.terms.pipelined || may_continue_pipeline(slot));
}

// Wakes those who wait for a message, because a partition may have become available.
void ReceiveBuffer::announce() {
  changed_.notify_all();
  if (options_.on_received && first_available() != queue_.end()) options_.on_received();
}

std::deque<ReceiveBuffer::Received>::iterator ReceiveBuffer::first_available() {
  std::optional<std::uint32_t> blocked;  // A blocked partition can have many deliveries in a row.
  for (auto at = queue_.begin(); at != queue_.end(); ++at) {
    if (at->partition == blocked) continue;
    if (is_available(slots_[at->partition])) return at;
    blocked = at->partition;
  }
  return queue_.end();
}

ReceiveBuffer::Received ReceiveBuffer::remove_received(const std::deque<Received>::iterator& at) {
  Received received = std::move(*at);
  queue_.erase(at);
  stats_.buffered_bytes -= received.batches.size();
  Slot& slot = slots_[received.partition];
  --slot.waiting;
  slot.waiting_credit -= received.credit_messages;
  return received;
}

Result<ReceiveBuffer::Received> ReceiveBuffer::take(std::uint32_t timeout_ms) {
  std::unique_lock lock(mutex_);
  active_ = true;
  if (!is_adaptive()) resume();
  auto first = first_unexpired();
  if (first == queue_.end()) {
    changed_.wait_for(lock, std::chrono::milliseconds(timeout_ms), [&] {
      first = first_unexpired();
      if (first == queue_.end() && is_adaptive()) resume();
      return failed_ || intake_stopped_ || first != queue_.end();
    });
  }
  idle_ = first == queue_.end();
  if (idle_) {
    if (failed_) return std::unexpected(*failed_);
    if (is_adaptive()) idle_since_ms_ = clock_ms();
    return Received{};
  }
  auto& slot = slots_[first->partition];
  const bool singly = slot.terms.pipelined || kind_.type == SubscriptionType::kQueue;
  auto received = singly ? split_off(first) : remove_received(first);
  if (!is_worker()) received.progress = slot.taken.add(received.ranges, batches_close(slot));
  if (is_worker() || slot.terms.takes_claims) start_job(received);
  // A single message has now been passed on, so its batch is never empty.
  if (received.ranges.front().first != received.ranges.back().last)
    received.progress->controls() = {.paused = slot.paused,
                                     .expiries = std::move(received.expiries),
                                     .generation = slot.generation};
  slot.credit.bytes += received.credit_bytes;
  slot.credit.messages += received.credit_messages;
  for (const auto& range : received.ranges) {
    slot.given_back.remove(range);
    slot.postponed.remove(range);
    slot.in_hand.add(range);
    if (kind_.type == SubscriptionType::kFailover || keeps_order(slot)) slot.held.add(range);
  }
  if (slot.terms.pipelined) {
    slot.current = received.ranges.front().first;
    if (slot.terms.ack_timeout_ms > 0) slot.current_since_ms = clock_ms();
  }
  if (withholds_ && is_adaptive() && slot.waiting == 0) pass_turn(received.partition);
  if (!can_wait_for_credit(slot)) credit_due(received.partition);
  in_bulk_ = is_bulk(received);
  return received;
}

// It catches up, and nothing waits for its acknowledgements. Each that is sent costs the server a
// sync, during which its disk reads less.
bool ReceiveBuffer::is_bulk(const Received& received) const {
  return received.batches.size() >= kBulkBytes && kind_.mode == SubscriptionMode::kNonresilient &&
         kind_.type != SubscriptionType::kFailover && !kind_.key_ordered &&
         slots_[received.partition].terms.ack_timeout_ms == 0;
}

// Small grants wait for more, as long as the server cannot run out of credit meanwhile.
bool ReceiveBuffer::can_wait_for_credit(const Slot& slot) const {
  if (is_adaptive() && slot.credit.messages >= slot.waiting_credit) return false;
  return slot.waiting > 0 && slot.credit.bytes < credit_.bytes / 4 &&
         slot.credit.messages < credit_.messages / 4;
}

// The application takes messages.
void ReceiveBuffer::resume() {
  if (!std::exchange(withholds_, false)) return;
  for (std::uint32_t i = 0; i < slots_.size(); ++i) release_credit(i);
}

void ReceiveBuffer::release_credit(std::uint32_t partition) {
  Slot& slot = slots_[partition];
  const Credit withheld = std::exchange(slot.withheld, {});
  slot.credit.bytes += withheld.bytes;
  slot.credit.messages += withheld.messages;
  credit_due(partition);
}

// The application doesn't get these, if it hasn't yet.
void ReceiveBuffer::drop_unseen(std::uint32_t partition, const HeldRanges& gone) {
  slots_[partition].taken.skip(gone);
  drop_prefetched(partition, gone);
}

void ReceiveBuffer::drop_prefetched(std::uint32_t partition, const HeldRanges& gone) {
  if (slots_[partition].waiting == 0) return;
  std::erase_if(queue_, [&](Received& received) {
    if (received.partition != partition) return false;
    Ranges left;
    for (const OffsetRange& range : received.ranges)
      for (const OffsetRange& other : gone.others(range)) left.push_back(other);
    received.ranges = std::move(left);
    if (!received.ranges.empty()) return false;
    release_emptied(received);
    return true;
  });
}

// Returns the credit of a delivery that has no messages left. The caller removes it from the queue.
void ReceiveBuffer::release_emptied(const Received& received) {
  Slot& slot = slots_[received.partition];
  stats_.buffered_bytes -= received.batches.size();
  --slot.waiting;
  slot.waiting_credit -= received.credit_messages;
  slot.credit.bytes += received.credit_bytes;
  slot.credit.messages += received.credit_messages;
  credit_due(received.partition);
}

void ReceiveBuffer::drop_received(std::uint32_t partition) {
  std::erase_if(queue_, [&](const Received& received) {
    if (received.partition != partition) return false;
    stats_.buffered_bytes -= received.batches.size();
    return true;
  });
  slots_[partition].waiting = 0;
  slots_[partition].waiting_credit = 0;
}

void ReceiveBuffer::taken_back(std::uint32_t partition, const Ranges& ranges) {
  std::lock_guard lock(mutex_);
  Slot& slot = slots_[partition];
  HeldRanges gone;
  for (const OffsetRange& range : ranges) {
    gone.add(range);
    slot.given_back.add(range);
    slot.in_hand.remove(range);
    slot.held.remove(range);
    slot.copies.remove(range);
    slot.answered.remove(range);
    slot.jobs.remove(range);
  }
  drop_unseen(partition, gone);
}

// ---- Back to the server, unseen ----

void ReceiveBuffer::add_received(RangesByPartition& ranges) const {
  for (const Received& received : queue_) {
    auto& of_partition = ranges[received.partition];
    of_partition.insert(of_partition.end(), received.ranges.begin(), received.ranges.end());
  }
}

ReceiveBuffer::RangesByPartition ReceiveBuffer::to_extend(std::uint64_t now_ms) {
  std::lock_guard lock(mutex_);
  bool active = std::exchange(active_, false);
  RangesByPartition unseen;
  for (Slot& slot : slots_) {
    bool moved = false;
    unseen.push_back(slot.taken.recent_and_unseen(moved));
    active = active || moved || (*slot.paused && slot.waiting > 0);
  }
  add_received(unseen);
  const auto server_times_out = [](const Slot& slot) {
    return slot.terms.ack_timeout_ms > 0 && !slot.terms.pipelined;
  };
  for (std::uint32_t i = 0; i < slots_.size(); ++i)
    if (!server_times_out(slots_[i])) unseen[i].clear();
  if (active || std::ranges::all_of(unseen, &Ranges::empty)) active_at_ms_ = now_ms;
  for (std::uint32_t i = 0; i < slots_.size(); ++i) {
    if (!server_times_out(slots_[i])) continue;
    if (now_ms - active_at_ms_ < slots_[i].terms.ack_timeout_ms) continue;
    if (!shares() && slots_[i].in_hand.empty()) continue;
    give_back_unseen(i);
    unseen[i].clear();
  }
  return unseen;
}

// Ends the application's batches because their stream ends, and returns what it had not reached.
// An acknowledgement of a batch's original ranges must not settle those messages.
ReceiveBuffer::Ranges ReceiveBuffer::discard_unread(Slot& slot) {
  Ranges unread = slot.taken.take_back();
  if (!batches_close(slot)) return unread;  // the application can still read them
  for (const OffsetRange& range : unread) {
    for (const OffsetRange& only_copy : slot.copies.others(range)) {
      for (const OffsetRange& unanswered : slot.in_hand.common(only_copy))
        slot.given_back.add(unanswered);
      slot.in_hand.remove(only_copy);
    }
  }
  return unread;
}

ReceiveBuffer::RangesByPartition ReceiveBuffer::take_unseen() {
  std::lock_guard lock(mutex_);
  RangesByPartition unseen;
  for (Slot& slot : slots_) unseen.push_back(discard_unread(slot));
  add_received(unseen);
  queue_.clear();
  stats_.buffered_bytes = 0;
  return unseen;
}

void ReceiveBuffer::give_back_unseen(std::uint32_t partition) {
  end_batches(partition);
  if (slots_[partition].waiting > 0) return_received(partition);
}

// Ends the batches that the application is reading, and gives back what it has not reached.
void ReceiveBuffer::end_batches(std::uint32_t partition) {
  Slot& slot = slots_[partition];
  for (const OffsetRange& range : slot.taken.take_back()) {
    for (const OffsetRange& only : slot.copies.others(range)) slot.in_hand.remove(only);
    slot.held.remove(range);
    give_back(partition, range);
  }
}

// Their credit is held back until the application takes messages again.
void ReceiveBuffer::return_received(std::uint32_t partition) {
  Slot& slot = slots_[partition];
  for (const Received& received : queue_) {
    if (received.partition != partition) continue;
    for (const OffsetRange& range : received.ranges) give_back(partition, range);
    slot.withheld.bytes += received.credit_bytes;
    slot.withheld.messages += received.credit_messages;
    withholds_ = true;
  }
  drop_received(partition);
}

// What the application has of an earlier delivery it may still answer.
void ReceiveBuffer::give_back(std::uint32_t partition, OffsetRange range) {
  Slot& slot = slots_[partition];
  for (const OffsetRange& unseen : slot.in_hand.others(range)) {
    if (!is_worker()) slot.given_back.add(unseen);  // A worker responds only for its runs.
    slot.jobs.remove(unseen);
  }
  slot.copies.remove(range);
  queue_answer({.kind = AnswerKind::kGiveBack}, partition, range);
  answers_due(partition);
}

void ReceiveBuffer::give_back(std::uint32_t partition, const Ranges& received) {
  std::lock_guard lock(mutex_);
  for (const OffsetRange& range : received) give_back(partition, range);
}

void ReceiveBuffer::give_back_received(std::uint32_t partition) {
  std::lock_guard lock(mutex_);
  // On a pipelined stream, giving back would also take the current message from the application.
  if (slots_[partition].terms.pipelined)
    drop_received(partition);
  else if (batches_close(slots_[partition]))
    give_back_unseen(partition);
  else
    return_received(partition);
}

// ---- Answers of the application ----

void ReceiveBuffer::answer(AnswerKind kind, std::uint32_t partition, OffsetRange range,
                           std::uint32_t delay_ms, std::string_view reason) {
  if (range.last < range.first) return;
  std::unique_lock lock(mutex_);
  if (partition >= slots_.size()) return;
  active_ = true;
  const HeldRanges& postponed = slots_[partition].postponed;
  if (postponed.empty()) {
    answer_range({kind, delay_ms, reason}, partition, range);
  } else {  // The range can be that of a batch that has ended early.
    for (const OffsetRange& seen : postponed.others(range))
      answer_range({kind, delay_ms, reason}, partition, seen);
  }
  let_keys_settle(kind, partition, lock);
}

void ReceiveBuffer::answer(AnswerKind kind, std::uint32_t partition,
                           const std::function<Ranges()>& ranges, std::uint32_t delay_ms) {
  std::unique_lock lock(mutex_);
  if (partition >= slots_.size()) return;
  active_ = true;
  for (const OffsetRange& range : ranges()) answer_range({kind, delay_ms}, partition, range);
  let_keys_settle(kind, partition, lock);
}

// The rest of the application's batches may contain later messages of the key. It stays readable
// only if the server says in time which of them it takes back.
void ReceiveBuffer::let_keys_settle(AnswerKind kind, std::uint32_t partition,
                                    std::unique_lock<std::mutex>& lock) {
  if (!kind_.key_ordered || !redelivers(kind)) return;
  const auto settled = [&] { return failed_ || !on_hold(slots_[partition]); };
  if (owner_.may_wait()) changed_.wait_for(lock, kKeyOrderWait, settled);
  if (!settled()) end_batches(partition);
}

void ReceiveBuffer::answer_range(const Verdict& verdict, std::uint32_t partition,
                                 OffsetRange range) {
  const AnswerKind kind = verdict.kind;
  if (failed_) return count_late(kind, range.count());
  Slot& slot = slots_[partition];
  if (slot.terms.pipelined && !prepare_pipelined_answer(kind, partition, range)) return;
  if (!keeps_order(slot) || !redelivers(kind)) return answer_ours(verdict, partition, range);
  // Messages of an earlier stream are being redelivered already, and their new copies must stay in
  // front of the later messages of their keys.
  for (const OffsetRange& earlier : slot.held.others(range)) {
    slot.in_hand.remove(earlier);
    slot.copies.remove(earlier);
    count_late(kind, earlier.count());
  }
  for (const OffsetRange& ours : slot.held.common(range)) answer_ours(verdict, partition, ours);
}

void ReceiveBuffer::queue_answer(const Verdict& verdict, std::uint32_t partition,
                                 OffsetRange range) {
  Slot& slot = slots_[partition];
  slot.answers.add(verdict.kind, range, verdict.delay_ms, verdict.reason, verdict.outputs);
  slot.unconfirmed += range.count();
  unconfirmed_ += range.count();
  report_pause(partition);
}

void ReceiveBuffer::answer_ours(const Verdict& verdict, std::uint32_t partition,
                                OffsetRange range) {
  const AnswerKind kind = verdict.kind;
  auto& slot = slots_[partition];
  const auto add = [&](OffsetRange ours) {
    if (kind != AnswerKind::kExtend) {
      leave_hand(partition, ours);
      slot.jobs.responded(kind, ours);
    }
    const bool may_wait = (in_bulk_ || gathers_) && kind == AnswerKind::kAcknowledge &&
                          (slot.gathers || slot.answers.empty());
    queue_answer(verdict, partition, ours);
    if (verdict.outputs) return answers_due(partition);
    // The next response sends it, so the client's thread need not wake up for each message.
    if (!may_wait && !slot.gathers && slot.requests_sent >= kUnconfirmedRequests) return;
    if (!may_wait) return answers_due(partition);
    slot.gathers = true;
    if (std::exchange(gathers_, true)) return;
    work_.gathers = true;
    tell_work();
  };
  if (slot.given_back.empty()) return add(range);  // the usual case, without allocation
  std::uint64_t late = range.count();
  for (const OffsetRange& ours : slot.given_back.others(range)) {
    add(ours);
    late -= ours.count();
  }
  count_late(kind, late);
  if (late > 0) note_late_ack(partition, kind, slot.given_back.common(range).front().first, late);
}

// It is answered: the application needs no copy of it.
void ReceiveBuffer::leave_hand(std::uint32_t partition, OffsetRange range) {
  Slot& slot = slots_[partition];
  slot.in_hand.remove(range);
  slot.held.remove(range);
  slot.taken.answered(range);
  if (slot.copies.empty()) return;
  HeldRanges gone;
  for (const OffsetRange& copy : slot.copies.common(range)) gone.add(copy);
  if (gone.empty()) return;
  slot.copies.remove(range);
  drop_unseen(partition, gone);
}

Status ReceiveBuffer::flush_answers(std::optional<net::Instant> deadline) {
  std::unique_lock lock(mutex_);
  while (unconfirmed_ > 0) {
    if (gathers_) end_gathering();
    if (failed_) return std::unexpected(*failed_);
    const auto seen = settled_;
    const net::Instant timeout_at =
        net::steady_now() + std::chrono::milliseconds(options_.answer_timeout_ms);
    const bool at_deadline = deadline && *deadline < timeout_at;
    const bool progress = changed_.wait_until(lock, at_deadline ? *deadline : timeout_at, [&] {
      return failed_ || unconfirmed_ == 0 || settled_ != seen;
    });
    if (!progress) return std::unexpected(unconfirmed_error(unconfirmed_, at_deadline));
  }
  if (rejection_) return std::unexpected(*std::exchange(rejection_, std::nullopt));
  const std::uint64_t late = std::exchange(late_, 0);
  if (late == 0) return {};
  if (failed_) return std::unexpected(*failed_);
  return came_too_late(late);
}

Error ReceiveBuffer::unconfirmed_error(std::uint64_t count, bool at_deadline) const {
  const std::string when = at_deadline
                               ? " before the end of the shutdown"
                               : " within " + std::to_string(options_.answer_timeout_ms) + " ms";
  return andyx::
      fail(ErrorCode::kTimedOut,
           "the server did not confirm " + count_of(count, "acknowledgement") + when +
               (pause_reason_.empty() ? "" : ": " + pause_reason_),
           "Check that the cluster is available. Unconfirmed acknowledgements are retried while the "
           "consumer is open; if you close it, those messages may be delivered again.")
          .error();
}

// ---- Acknowledgements with outputs ----

Status ReceiveBuffer::acknowledge(std::uint32_t partition, Offset offset,
                                  const std::shared_ptr<Outputs>& outputs) {
  std::unique_lock lock(mutex_);
  if (partition >= slots_.size()) return came_too_late(1);
  const auto has_room = [&] { return has_room_for_outputs(); };
  if (!changed_.wait_for(lock, std::chrono::milliseconds(options_.answer_timeout_ms), has_room))
    return std::unexpected(unconfirmed_error(unconfirmed_));
  if (failed_) return std::unexpected(*failed_);
  queue_outputs(partition, offset, outputs);
  return {};
}

bool ReceiveBuffer::has_room_for_outputs() const {
  return failed_ || output_bytes_ < kMaxUnconfirmedOutputBytes;
}

void ReceiveBuffer::queue_outputs(std::uint32_t partition, Offset offset,
                                  const std::shared_ptr<Outputs>& outputs) {
  active_ = true;
  outputs->number = next_outputs_++;
  output_bytes_ += charge_of(*outputs);
  if (outputs->changes_keys) ++key_changes_;
  const std::uint64_t before = unconfirmed_;
  answer_range({.outputs = outputs}, partition, {offset, offset});
  if (unconfirmed_ == before) outputs_came_late(outputs.get());
}

Status ReceiveBuffer::await(Outputs& outputs) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, std::chrono::milliseconds(options_.answer_timeout_ms),
                    [&] { return failed_ || outputs.outcome; });
  if (outputs.outcome) return *outputs.outcome;
  outputs.is_awaited = false;
  return std::unexpected(failed_ ? *failed_ : unconfirmed_error(1));
}

// Does nothing for an answer without outputs.
void ReceiveBuffer::finish_outputs(Outputs* outputs, Status outcome) {
  if (outputs == nullptr) return;
  output_bytes_ -= charge_of(*outputs);
  outputs->outcome = std::move(outcome);
  changed_.notify_all();
  if (outputs->changes_keys && --key_changes_ == 0 && options_.on_received) {
    announces_ = true;
    tell_work();
  }
}

bool ReceiveBuffer::note_dropped(Outputs& outputs) {
  constexpr std::uint64_t kWarnEveryMs = 60'000;
  const std::lock_guard lock(mutex_);
  outputs.dropped = outputs.attempts == 1;
  ++(outputs.attempts > 1 ? stats_.outputs_in_doubt : stats_.outputs_dropped);
  if (outputs.attempts > 1 || clock_ms() < next_drop_warning_ms_) return false;
  next_drop_warning_ms_ = clock_ms() + kWarnEveryMs;
  return true;
}

// Accompanies count_late(). A caller that waits for the outcome is the only one to be notified.
void ReceiveBuffer::outputs_came_late(Outputs* outputs) {
  if (outputs == nullptr) return;
  if (outputs->is_awaited) --late_;
  finish_outputs(outputs, came_too_late(1));
}

// The server redelivers the message without being asked.
bool ReceiveBuffer::outputs_rejected(std::uint32_t partition, const AnswerQueue::Group& group,
                                     const Error& error) {
  std::lock_guard lock(mutex_);
  Slot& slot = slots_[partition];
  const bool drops_redelivery = !slot.answered.common(group.ranges.front()).empty();
  slot.answered.remove(group.ranges.front());
  slot.jobs.confirmed(group.kind, group.ranges.front());
  if (!group.outputs->is_awaited && !rejection_) rejection_ = error;
  finish_outputs(group.outputs.get(), std::unexpected(error));
  settle(slot, group.given);
  return drops_redelivery;
}

// ---- Answers to the server ----

void ReceiveBuffer::due(std::uint32_t partition, bool Slot::* flag,
                        std::vector<std::uint32_t>& list) {
  if (!std::exchange(slots_[partition].*flag, true)) list.push_back(partition);
  tell_work();
}

void ReceiveBuffer::tell_work() {
  if (!std::exchange(work_told_, true)) owner_.work_due();
}

ReceiveBuffer::Work ReceiveBuffer::take_work() {
  std::lock_guard lock(mutex_);
  work_told_ = false;
  if (std::exchange(announces_, false)) announce();
  for (const auto partition : work_.answers) slots_[partition].answers_due = false;
  for (const auto partition : work_.credit) slots_[partition].credit_due = false;
  return std::exchange(work_, {});
}

ReceiveBuffer::Credit ReceiveBuffer::credit() const {
  std::lock_guard lock(mutex_);
  return intake_stopped_ ? Credit{} : credit_;
}

ReceiveBuffer::Credit ReceiveBuffer::take_credit(std::uint32_t partition) {
  std::lock_guard lock(mutex_);
  if (intake_stopped_) return {};
  return std::exchange(slots_[partition].credit, {});
}

std::optional<AnswerQueue::Group> ReceiveBuffer::take_answers(std::uint32_t partition,
                                                              bool window_full) {
  std::lock_guard lock(mutex_);
  auto& slot = slots_[partition];
  while (!slot.gathers && !slot.answers.empty()) {
    if (window_full && (output_bytes_ == 0 || !slot.answers.has_outputs())) break;
    auto group = slot.answers.take(limits::kMaxRangesPerAnswer);
    if (!is_for_unseen(group.kind)) drop_from_group(slot, group, slot.given_back);
    if (group.ranges.empty()) continue;
    if (redelivers(group.kind)) ++slot.redeliveries_sent;
    if (!group.outputs) ++slot.requests_sent;
    if (group.outputs) ++group.outputs->attempts;
    if (is_worker() && settles(group.kind))
      for (const OffsetRange& range : group.ranges) slot.jobs.settlement_sent(range);
    return group;
  }
  return std::nullopt;
}

// Answers to what went back meanwhile: the server knows that they are too late.
void ReceiveBuffer::drop_from_group(Slot& slot, AnswerQueue::Group& group, const HeldRanges& gone) {
  if (gone.empty()) return;
  Ranges ours;
  std::uint64_t late = 0;
  for (const OffsetRange& range : group.ranges) {
    late += range.count();
    for (const OffsetRange& other : gone.others(range)) {
      ours.push_back(other);
      late -= other.count();
    }
  }
  if (late == 0) return;
  group.ranges = std::move(ours);
  late = group.ranges.empty() ? group.given : std::min(late, group.given);
  group.given -= late;
  refuse(slot, group.kind, late);
  outputs_came_late(group.outputs.get());
}

void ReceiveBuffer::answers_sent(std::uint32_t partition, AnswerQueue::Group group,
                                 AnswerOutcome outcome) {
  std::lock_guard lock(mutex_);
  auto& slot = slots_[partition];
  for (const OffsetRange& range : group.ranges) slot.answered.remove(range);
  if (redelivers(group.kind)) --slot.redeliveries_sent;
  if (!group.outputs) --slot.requests_sent;
  if (outcome == AnswerOutcome::kSendAgain) {
    slot.answers.put_back(std::move(group));
  } else if (outcome == AnswerOutcome::kRefused) {
    // Some of the messages are not ours to answer (any more).
    if (slot.answers.put_back_halves(group)) return;
    slot.jobs.confirmed(group.kind, group.ranges.front());
    note_late_ack(partition, group.kind, group.ranges.front().first, 1);
    refuse(slot, group.kind, group.given);
    outputs_came_late(group.outputs.get());
  } else {
    pause_reason_.clear();
    for (const OffsetRange& range : group.ranges) slot.jobs.confirmed(group.kind, range);
    if (!is_for_unseen(group.kind)) {
      if (!group.outputs)
        drop_from_group(slot, group, slot.given_back);  // The server refuses late outputs itself.
      stats_.answers_confirmed += group.given;
    }
    finish_outputs(group.outputs.get(), {});
    settle(slot, group.given);
  }
}

bool ReceiveBuffer::note_pause(const std::string& reason) {
  constexpr std::uint64_t kWarnEveryMs = 30'000;
  std::lock_guard lock(mutex_);
  pause_reason_ = reason;
  if (clock_ms() < next_pause_warning_ms_) return false;
  next_pause_warning_ms_ = clock_ms() + kWarnEveryMs;
  return true;
}

void ReceiveBuffer::settle(Slot& slot, std::uint64_t messages) {
  slot.unconfirmed -= messages;
  slot.pause_reported = false;
  unconfirmed_ -= messages;
  settled_ += messages;
  keeps_order(slot) || is_lockstep() ? announce() : changed_.notify_all();
}

// They will not be confirmed.
void ReceiveBuffer::refuse(Slot& slot, AnswerKind kind, std::uint64_t messages) {
  if (messages == 0) return;
  if (!is_expiry(kind)) count_late(kind, messages);
  settle(slot, messages);
}

void ReceiveBuffer::count_late(AnswerKind kind, std::uint64_t messages) {
  stats_.answers_refused += messages;
  if (settles(kind)) late_ += messages;
}

void ReceiveBuffer::drop_queued_answers(Slot& slot) {
  for (const auto& group : slot.answers.groups()) outputs_came_late(group.outputs.get());
  refuse(slot, AnswerKind::kAcknowledge, slot.answers.remove(settles));
  refuse(slot, AnswerKind::kUnacknowledge, slot.answers.clear());
}

void ReceiveBuffer::drop_answers(std::uint32_t partition) {
  std::lock_guard lock(mutex_);
  drop_queued_answers(slots_[partition]);
  void_jobs(partition, JobTable::kAll, "the partition is no longer assigned to this consumer");
}

void ReceiveBuffer::all_answers_due() {
  std::lock_guard lock(mutex_);
  end_gathering();
}

void ReceiveBuffer::end_gathering() {
  gathers_ = false;
  for (std::uint32_t i = 0; i < slots_.size(); ++i) {
    if (slots_[i].gathers || !slots_[i].answers.empty()) answers_due(i);
  }
}

// ---- The stream of a partition ----

void ReceiveBuffer::stream_opened(std::uint32_t partition, const StreamTerms& terms,
                                  const RejectedClaims& rejected) {
  std::lock_guard lock(mutex_);
  Slot& slot = slots_[partition];
  if (slot.terms.takes_claims)
    reject_claims(partition,
                  terms.takes_claims ? rejected : RejectedClaims{.lost = {JobTable::kAll}});
  slot.terms = terms;
  slot.pause_reported = false;
  slot.taken = TakenBatches(terms.ack_timeout_ms > 0);
  slot.answered = slot.answers.settled();
  if (!slot.answers.empty()) answers_due(partition);
}

bool ReceiveBuffer::all_answered(std::uint32_t partition) const {
  std::lock_guard lock(mutex_);
  return slots_[partition].held.empty() && slots_[partition].answers.empty();
}

ReceiveBuffer::Ranges ReceiveBuffer::in_hand(std::uint32_t partition, const Ranges& unseen) const {
  std::lock_guard lock(mutex_);
  HeldRanges seen = slots_[partition].in_hand;
  for (const OffsetRange& range : unseen) seen.remove(range);
  return seen.ranges();
}

// What was received and not taken comes again, here or elsewhere.
void ReceiveBuffer::stream_ended(std::uint32_t partition, Unconfirmed unconfirmed, bool keep) {
  std::lock_guard lock(mutex_);
  auto& slot = slots_[partition];
  drop_received(partition);
  slot.redeliveries_sent = slot.requests_sent = 0;
  slot.lease_until_ms = 0;
  ++slot.generation;
  refuse(slot, kExpiredAnswer, slot.answers.remove(is_expiry));
  const bool will_claim = keep && slot.terms.takes_claims;
  if (keeps_order(slot)) {
    discard_unread(slot);
    if (!will_claim) refuse(slot, AnswerKind::kUnacknowledge, slot.answers.remove(redelivers));
  }
  for (auto& [id, group] : std::views::reverse(unconfirmed)) {
    if ((keep && settles(group.kind)) || (will_claim && redelivers(group.kind))) {
      slot.answers.put_back(std::move(group));
    } else {
      refuse(slot, group.kind, group.given);  // the message is delivered again by itself
      outputs_came_late(group.outputs.get());
    }
  }
  if (!keep) {
    drop_queued_answers(slot);
    for (const OffsetRange& range : slot.in_hand.ranges()) slot.given_back.add(range);
    slot.in_hand.clear();
    for (const OffsetRange& range : slot.postponed.ranges()) slot.given_back.add(range);
    slot.postponed.clear();
    void_jobs(partition, JobTable::kAll, "the subscription was reset or changed");
  }
  slot.held.clear();
  if (will_claim) keep_claimed_jobs(slot);
  slot.answered.clear();
  slot.copies.clear();
  slot.taken.clear();
  slot.credit = slot.withheld = {};
}

// ---- The consumer ----

void ReceiveBuffer::fail(const Error& reason) {
  std::lock_guard lock(mutex_);
  failed_ = reason;
  for (std::uint32_t i = 0; i < slots_.size(); ++i) void_jobs(i, JobTable::kAll, {});
  changed_.notify_all();
  if (options_.on_received) options_.on_received();
}

std::uint32_t ReceiveBuffer::ack_timeout_ms() const {
  std::lock_guard lock(mutex_);
  std::uint32_t shortest_ms = options_.ack_timeout_ms;
  for (const Slot& slot : slots_) {
    const std::uint32_t ms = slot.terms.ack_timeout_ms;
    if (ms > 0 && (shortest_ms == 0 || ms < shortest_ms)) shortest_ms = ms;
  }
  return shortest_ms;
}

bool ReceiveBuffer::closed() const {
  std::lock_guard lock(mutex_);
  return failed_ && failed_->code == ErrorCode::kShuttingDown;
}

std::optional<Error> ReceiveBuffer::ended() const {
  std::lock_guard lock(mutex_);
  return failed_;
}

void ReceiveBuffer::leave_to_others() {
  if (!shares()) return;
  std::lock_guard lock(mutex_);
  for (std::uint32_t i = 0; i < slots_.size(); ++i) give_back_unseen(i);
}

ConsumerStats ReceiveBuffer::stats() const {
  std::lock_guard lock(mutex_);
  return stats_;
}

}  // namespace andyx::client
