#include "server/core/subscription/subscription_core.h"

#include <algorithm>
#include <cassert>

#include "server/core/subscription/subscription_core_take.h"
#include "subscription_generated.h"

namespace andyx::server {

SubscriptionCore::SubscriptionCore(SubscriptionId id, protocol::SubscriptionType type,
                                   protocol::SubscriptionMode mode, bool key_ordered,
                                   QueueLimits limits, KeyOrder::Mode key_mode)
    : id_(id), type_(type), mode_(mode), key_mode_(key_mode), limits_(limits) {
  if (key_ordered && !resilient()) keys_ = std::make_unique<KeyOrder>(key_mode, limits.look_ahead);
}

SubscriptionCore::~SubscriptionCore() = default;
SubscriptionCore::SubscriptionCore(SubscriptionCore&&) noexcept = default;
SubscriptionCore& SubscriptionCore::operator=(SubscriptionCore&&) noexcept = default;

bool SubscriptionCore::resilient() const { return mode_ == protocol::SubscriptionMode::resilient; }

// ---- Delayed messages ----

std::size_t SubscriptionCore::mature_room() const {
  if (!due_.maturing().empty()) return 0;
  const std::uint64_t matured = due_.matured().offsets();
  if (!is_queue()) return std::min(saturating_sub(limits_.ready_due, matured), window());
  // Otherwise, a steady flow of due jobs could keep the lane reading keys instead of delivering.
  if (keys_ && keys_->unread() > 0 && redelivery_.pending) return 0;
  const std::uint64_t ready = std::min<std::uint64_t>(
      matured, keys_ ? std::max<std::uint64_t>(keys_->heads(), keys_->unread())
                     : retries_.waiting().offsets());
  const std::uint64_t room = std::min({saturating_sub(limits_.ready_due, ready),
                                       saturating_sub(limits_.all_due, matured), window()});
  // Beyond this number, window() charges one and a half messages for each.
  return matured + room <= limits::kMaxMatured ? room : std::min(room, ((2 * window()) + 2) / 3);
}

void SubscriptionCore::mature(std::span<const DueKey> due, DueKey cursor) {
  assert(due.size() <= mature_room());
  if (cursor <= due_.cursor()) return;
  for (const Offset offset : due_.admit(due, cursor, due_scope())) cursor_.note_matured(offset);
  cursor_.touch();
}

void SubscriptionCore::matured_durable() {
  due_.take_maturing().for_each([&](const auto& entry) {
    wait({entry.first, entry.last}, 0);
    if (keys_) keys_->add_unread(entry.first, entry.last);
  });
}

void SubscriptionCore::delayed_cancelled(DueKey row) {
  if (row.offset < cursor_.start()) return;
  due_.note_cancelled(row, cursor_.answered().contains(row.offset));
  ++cursor_.totals().cancelled;
  cursor_.touch();
}

// Deleted messages that had not been passed were unanswered, so raise_floor() has counted them.
void SubscriptionCore::end_recount() {
  const std::uint64_t passed = due_.passed();
  due_.end_recount();
  if (due_.passed() == passed) return;
  cursor_.totals().expired += saturating_sub(passed, due_.passed());
  cursor_.touch();
}

// ---- Dead letters ----

bool SubscriptionCore::is_left_out(Offset offset) const {
  return next_unanswered(offset) != offset || retries_.dead().next(offset) == offset;
}

std::optional<OffsetRange> SubscriptionCore::next_waiting(Offset from) const {
  std::optional<OffsetRange> next;
  const auto consider = [&](const auto* entry) {
    if (entry != nullptr && (!next || entry->first < next->first))
      next = OffsetRange{std::max(entry->first, from), entry->last};
  };
  consider(retries_.waiting().lower(from));
  consider(retries_.later().lower(from));
  consider(retries_.suspects().waiting().lower(from));
  if (!keys_) return next;
  consider(keys_->parked().lower(from));
  // A deferred backlog has no bound and no room in the window, so only its oldest message counts.
  const auto* const deferred = keys_->deferred().ranges().lower(0);
  if (deferred != nullptr && deferred->first >= from && window() > 2) {
    const OffsetRange oldest{deferred->first, deferred->first};
    consider(&oldest);
  }
  return next;
}

std::optional<SubscriptionCore::Want> SubscriptionCore::oldest_want(bool redelivery, Offset from) {
  if (roster_.is_waiting()) return std::nullopt;  // A running job does not expire.
  if (redelivery)
    from = next_waiting(from).value_or(OffsetRange{kNoOffset, kNoOffset}).first;
  else
    from = window() < 2 || next_fresh() < from ? kNoOffset : next_fresh();
  Lane& lane = redelivery ? redelivery_ : fresh_;
  if (lane.pending || from >= committed_) return std::nullopt;
  lane = {.pending = true, .ticket = next_ticket_++};
  return Want{.from = from, .redelivery = redelivery, .ticket = lane.ticket};
}

bool SubscriptionCore::begin_dead_round() {
  if (retries_.dead().empty() || !retries_.edit_dead().begin_round()) return false;
  cursor_.touch();
  return true;
}

std::optional<SubscriptionCore::DeadRound> SubscriptionCore::dead_round() const {
  if (retries_.dead().round().empty()) return std::nullopt;
  DeadRound round{.sequence = retries_.dead().sequence(), .letters = {}};
  retries_.dead().round().for_each([&](const auto& entry) {
    for (Offset offset = entry.first; offset <= entry.last; ++offset) {
      DeadLetter letter{.offset = offset};
      const auto* known = cursor_.history().lower(offset);
      if (known != nullptr && known->first <= offset) {
        letter.deliveries = known->value.count;
        letter.first_delivered_us = known->value.first_delivered_us;
        letter.reason = known->value.dead_reason;
      }
      round.letters.push_back(letter);
    }
  });
  return round;
}

void SubscriptionCore::dead_round_done(std::uint64_t sequence) {
  if (!retries_.has_rare()) return;
  const RangeMap<Nothing> round = retries_.edit_dead().end_round(sequence);
  if (round.empty()) return;
  round.for_each([&](const auto& entry) {
    settle_all(entry.first, entry.last);
    cursor_.end_dead_round({entry.first, entry.last});
  });
}

// ---- Views ----

SubscriptionCore::Stats SubscriptionCore::stats() const {
  const std::uint64_t deferred = keys_ ? keys_->deferred().ranges().offsets() : 0;
  Stats stats{.floor = cursor_.answered().floor(),
              .committed = committed_,
              .answered_above_floor = cursor_.answered().count_above_floor(),
              .in_flight = locks_.held().offsets(),
              .waiting_redelivery = retries_.waiting().offsets() +
                                    retries_.suspects().waiting().offsets() +
                                    retries_.later().offsets(),
              .set_aside = keys_ ? keys_->parked().offsets() + deferred : 0,
              .deferred = deferred,
              .skipped = cursor_.totals().skipped,
              .lost = cursor_.totals().lost,
              .expired = cursor_.totals().expired,
              .delayed = due_.not_due(),
              .dead_lettered = retries_.dead().lettered(),
              .dead_waiting = retries_.dead().offsets(),
              .filtered = cursor_.totals().filtered,
              .ttl_expired = cursor_.totals().ttl_expired,
              .cancelled = cursor_.totals().cancelled};
  const Offset answered_end =
      stats.floor + stats.answered_above_floor + count_unpassed_cancelled(committed_);
  stats.lag = committed_ > answered_end ? committed_ - answered_end : 0;
  stats.lag += due_.matured().offsets();
  // The offsets behind an open transaction are not in the lag, so neither are their delayed ones.
  const std::uint64_t visible_delayed =
      saturating_sub(stats.delayed, saturating_sub(due_.not_due_end(), committed_));
  // Passed messages count as answered above. The count of those that are not due trails the clock
  // slightly, but whatever delivery is working on is certainly due.
  stats.lag = std::max(saturating_sub(stats.lag + due_.passed(), visible_delayed),
                       std::min(stats.lag, unanswered()));
  for (const Stream& stream : streams_) {
    stats.credit_messages += stream.credit_messages;
    stats.credit_bytes +=
        static_cast<std::uint64_t>(std::max<std::int64_t>(stream.credit_bytes, 0));
  }
  return stats;
}

Offset SubscriptionCore::oldest_unanswered() const {
  const Offset oldest = std::min(cursor_.answered().floor(), committed_);
  const auto* matured = due_.matured().lower(0);
  return matured == nullptr ? oldest : std::min(oldest, matured->first);
}

Offset SubscriptionCore::next_unanswered(Offset from) const {
  Offset next = cursor_.answered().next_missing(from);
  if (const auto* matured = due_.matured().lower(from))
    next = std::min(next, std::max(matured->first, from));
  return next < committed_ ? next : kNoOffset;
}

// Jobs finish and are admitted all the time, so a limit counts as full at 99 percent.
std::string_view SubscriptionCore::reached_limit() const {
  if (!is_queue()) return {};
  if (due_.matured().offsets() >= limits_.all_due - (limits_.all_due / 100))
    return "too many delayed jobs are due and unfinished";
  const bool has_more = next_fresh() < committed_ || next_deferred() || due_.passed() > 0;
  if (has_more && unanswered() > 0 && window() < 2 + (limits_.gaps / 100))
    return "too many jobs are unfinished between those that have finished";
  return {};
}

bool SubscriptionCore::awaits_running_job(Offset offset) const {
  return is_queue() && !locks_.held().empty() && locks_.held().lower(0)->value.deadline_us != 0 &&
         !retries_.later().contains(offset) && retries_.dead().next(offset) != offset;
}

AckLimit SubscriptionCore::paused_at(Now now) const {
  for (const Stream& stream : streams_) {
    if (stream.live() && stream.held > 0 && now.steady_us < stream.paused_until_us)
      return stream.ack_limit;
  }
  return {};
}

std::string_view SubscriptionCore::blocked() const {
  const auto any = [&](auto&& is) { return std::any_of(streams_.begin(), streams_.end(), is); };
  if (!any([](const Stream& s) { return !s.retired; })) return "no consumer is attached";
  if (!any([](const Stream& s) { return s.live(); })) return "the partition changes its consumer";
  if (roster_.is_waiting()) return "waiting for the workers to claim their jobs";
  const bool dead = !retries_.dead().empty();
  const bool later = !retries_.later().empty();
  if (resilient()) {
    if (!locks_.held().empty()) return "waiting for the answer to the message in flight";
    if (later) return "waiting for the delay of an unacknowledged message";
    if (dead) return "waiting for the dead-letter topic";
  }
  if (streams_.has_tester() && streams_.able() == 0)
    return "a message over which consumers have ended is delivered alone";
  const bool fresh = next_fresh() < committed_ || next_deferred();
  const bool set_aside = keys_ && !(keys_->parked().empty() && keys_->deferred().ranges().empty());
  const bool has_all_due = is_queue() && due_.matured().offsets() >= limits_.all_due;
  if (retries_.waiting().empty() && !fresh && !set_aside) {
    if (has_all_due) return "too many due jobs are unfinished";
    if (later) return "waiting for the delay of an unacknowledged message";
    if (dead) return "waiting for the dead-letter topic";
    return "nothing to deliver";
  }
  // A share consumer has no credit between its turns, even if it is waiting.
  const bool needs_credit =
      !has_exclusive_keys() || next_redelivery_keyed() || (fresh && !look_ahead_full());
  if (needs_credit && !any([](const Stream& s) { return s.live() && s.has_credit(); }))
    return "the consumer has given no credit";
  if (needs_credit && streams_.able() == 0 && !has_joining_)
    return "the connection of the consumer is congested, or over a quota";
  if (keys_ ? next_redelivery_keyed().has_value() : !retries_.waiting().empty()) return {};
  if (has_all_due) return "too many due jobs are unfinished";
  if (!fresh && later && locks_.held().empty())
    return "waiting for the delay of an unacknowledged message";
  if (!fresh) return "waiting for the consumers that have the keys of what is left";
  if (look_ahead_full()) return "look-ahead for key order is full";
  if (window() < 2 && unanswered() > 0)
    return "too many unanswered messages: the set of answers above them is full";
  return {};
}

}  // namespace andyx::server
